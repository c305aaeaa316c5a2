package groups

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/sluicelog/sluice/cmd/sluice/calls/finished"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
)

// Group is the summary of a group.
type Group struct {
	Name         string `json:"name"`
	State        string `json:"state"`
	Type         string `json:"type"`
	ProtocolType string `json:"protocol_type"`
	Coordinator  int32  `json:"coordinator"`
	Lag          *int64 `json:"lag"` // null if unknown
	Members      *int   `json:"-"`   // set with Lag
}

// Auxiliary reports whether the group only stores the progress of redrive. Lists for people hide it by default.
func (g Group) Auxiliary() bool { return strings.HasPrefix(g.Name, finished.GroupPrefix) }

// List returns the groups that the client may describe, sorted by name and without their lag.
// With an error, it returns those of the brokers that responded.
func List(ctx context.Context, c *ops.Client) ([]Group, error) {
	found, err := c.Groups().List(ctx)
	all := make([]Group, 0, len(found))
	for _, g := range found {
		all = append(all, Group{g.Group, g.State, g.GroupType, g.ProtocolType, g.Coordinator, nil, nil})
	}
	return all, err
}

// AddLag sets the total lag of each group whose partitions are all available. An error describes the groups that failed.
func AddLag(ctx context.Context, c *ops.Client, rows []Group) error {
	var names []string
	for _, r := range rows {
		names = append(names, r.Name)
	}
	lagIn, err := c.Groups().TotalLag(ctx, names)
	if lagIn == nil {
		return err
	}
	totals := lagIn("")
	for i, r := range rows {
		if total, ok := totals[r.Name]; ok {
			rows[i].Lag, rows[i].Members = total.Known(), &total.Members
		}
	}
	return err
}

// MayLag reports whether a group with its lag is worth a diagnosis.
func (g Group) MayLag() bool {
	return g.Members != nil && (g.Lag == nil || *g.Lag > 0 || isRebalancing(g.State))
}

// CompareLag orders groups by descending lag.
func (g Group) CompareLag(other Group) int {
	return cmp.Compare(*cmp.Or(other.Lag, new(int64)), *cmp.Or(g.Lag, new(int64)))
}

// maxDiagnosed bounds the groups of a list whose lag is explained, because each needs a read of its first unread records.
const maxDiagnosed = 10

// Causes explains the groups with the most lag. It omits those that it cannot explain quickly.
func Causes(ctx context.Context, c *ops.Client, rows []Group, now time.Time) map[string]Cause {
	var names []string
	for _, g := range slices.SortedStableFunc(slices.Values(rows), Group.CompareLag) {
		if g.MayLag() && len(names) < maxDiagnosed {
			names = append(names, g.Name)
		}
	}
	if len(names) == 0 {
		return nil
	}

	ctx, cancel := ops.Optional(ctx)
	defer cancel()
	details, _ := Diagnose(ctx, c, names, now)
	causes := make(map[string]Cause)
	for _, g := range details {
		partlyKnown := slices.ContainsFunc(g.Partitions, func(l Lag) bool { return l.Denied })
		if g.Progress != nil && (g.Progress.Kind != "" || !partlyKnown) {
			causes[g.Name] = g.Progress.Cause
		}
	}
	return causes
}

// Offset is a committed offset, or the start offset of a share partition.
type Offset struct {
	Topic       string `json:"topic"`
	Partition   int32  `json:"partition"`
	Offset      int64  `json:"offset"`
	LeaderEpoch int32  `json:"leader_epoch"`
	Metadata    string `json:"metadata"`
	// MetadataBase64 has metadata that is not UTF-8, which JSON cannot hold as a string.
	MetadataBase64 []byte `json:"metadata_base64,omitempty"`
}

// Offsets returns the offsets of a group, sorted by partition.
func Offsets(ctx context.Context, c *ops.Client, name string) ([]Offset, error) {
	_, found, err := positionsOf(ctx, c, name)
	all := make([]Offset, 0, len(found))
	for _, p := range found.Sorted() {
		o := found[p]
		row := Offset{Topic: p.Topic, Partition: p.Number, Offset: o.Offset, LeaderEpoch: o.LeaderEpoch, Metadata: o.Metadata}
		if !utf8.ValidString(o.Metadata) {
			row.MetadataBase64 = []byte(o.Metadata)
		}
		all = append(all, row)
	}
	return all, err
}
