package cli

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/internal/groupadmin"
)

// groupPage is all that group describe knows of a group.
type groupPage struct {
	Name         string      `json:"name"`
	State        string      `json:"state"`
	Type         string      `json:"type"`
	ProtocolType string      `json:"protocol_type"`
	Protocol     string      `json:"protocol"`
	Coordinator  int32       `json:"coordinator"`
	Members      []memberRow `json:"members"`
	Lag          int64       `json:"lag"`
	Partitions   []lagRow    `json:"partitions"`
}

type memberRow struct {
	ID         string `json:"id"`
	InstanceID string `json:"instance_id,omitempty"`
	ClientID   string `json:"client_id"`
	Host       string `json:"host"`
	Partitions int    `json:"partitions"`
}

// lagRow is how far behind a group is on a partition. A group without an offset there counts from
// the log's start.
type lagRow struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Committed int64  `json:"committed_offset"` // -1: none
	Start     int64  `json:"start_offset"`
	End       int64  `json:"end_offset"`
	Lag       int64  `json:"lag"`
	// LagMs is the age of the first record that is not read yet; null when it is not known.
	LagMs  *int64 `json:"lag_ms"`
	Member string `json:"member,omitempty"`
}

func (e *env) groupDescribeCommand() *cobra.Command {
	var form string
	cmd := &cobra.Command{
		Use:   "describe GROUP...",
		Short: "Show a group's members, offsets, lag and time lag",
		Long: `Time lag is the age of the record at the group's committed offset. For a share group, the committed offset is
that of the first unfinished record, and the lag excludes later records that are already acknowledged.`,
		Example: `  sluice group describe billing
  sluice group describe billing -o wide          # include the members
  sluice group describe billing -o json | jq .lag`,
		Args:              e.minArgs(1, "a group id"),
		ValidArgsFunction: e.completeGroups,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(_ *cobra.Command, args []string) error {
			return e.admin(func(ctx context.Context, c *client) error {
				pages, err := e.groupPages(ctx, c, args)
				if err != nil {
					return err
				}
				return show(e, form, listing[groupPage]{
					name:   func(p groupPage) string { return p.Name },
					single: len(args) == 1,
					text:   e.groupPageText,
				}, pages)
			})
		},
	}
	outputFlag(cmd, &form, formTable)
	return cmd
}

func (e *env) groupPages(ctx context.Context, c *client, names []string) ([]groupPage, error) {
	groups, err := describeGroups(ctx, c, names)
	if err != nil {
		return nil, err
	}
	lags, err := c.groups().Lag(ctx, groups)
	if err != nil {
		return nil, err
	}
	var pages []groupPage
	for _, g := range groups {
		page := groupPageOf(g, lags[g.Name])
		e.addTimeLag(ctx, page.Partitions)
		pages = append(pages, page)
	}
	return pages, nil
}

func groupPageOf(g groupadmin.Group, lags []groupadmin.PartitionLag) groupPage {
	p := groupPage{
		Name: g.Name, State: g.State, Type: string(g.Type), ProtocolType: g.ProtocolType, Protocol: g.Assignor,
		Coordinator: g.Coordinator, Members: []memberRow{}, Partitions: []lagRow{},
	}
	for _, m := range g.Members {
		row := memberRow{ID: m.ID, ClientID: m.ClientID, Host: m.Host, Partitions: len(m.Assigned)}
		if m.InstanceID != nil {
			row.InstanceID = *m.InstanceID
		}
		p.Members = append(p.Members, row)
	}
	for _, l := range lags {
		var names []string
		for _, m := range l.Members {
			names = append(names, memberName(m))
		}
		row := lagRow{
			Topic: l.Topic, Partition: l.Number, Committed: l.Position, Start: l.Start, End: l.End, Lag: l.Lag,
			Member: someOf(names),
		}
		p.Lag += row.Lag
		p.Partitions = append(p.Partitions, row)
	}
	return p
}

// timeLagBound is how long the records that tell the time lag may take.
const timeLagBound = 2 * time.Second

// addTimeLag reads the first unread record of each partition: only records know their age. What
// does not come in time stays unknown.
func (e *env) addTimeLag(ctx context.Context, rows []lagRow) {
	from := make(map[string]map[int32]kgo.Offset)
	behind := make(map[tp]*lagRow)
	for i := range rows {
		r := &rows[i]
		if r.End < 0 {
			e.say("the lag of %s/%d is unknown: the partition is unavailable", r.Topic, r.Partition)
			continue
		}
		if r.Lag == 0 {
			r.LagMs = new(int64)
			continue
		}
		if from[r.Topic] == nil {
			from[r.Topic] = make(map[int32]kgo.Offset)
		}
		from[r.Topic][r.Partition] = kgo.NewOffset().At(max(r.Committed, r.Start))
		behind[tp{r.Topic, r.Partition}] = r
	}
	if len(behind) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, timeLagBound)
	defer cancel()
	c, err := e.connect(ctx, kgo.ConsumePartitions(from), kgo.FetchMaxPartitionBytes(1),
		kgo.FetchMaxWait(500*time.Millisecond))
	if err != nil {
		return
	}
	defer c.Close()
	now := e.now().UnixMilli()
	for len(behind) > 0 && ctx.Err() == nil {
		c.PollFetches(ctx).EachRecord(func(rec *kgo.Record) {
			k := tp{rec.Topic, rec.Partition}
			if r := behind[k]; r != nil {
				age := max(now-rec.Timestamp.UnixMilli(), 0)
				r.LagMs = &age
				delete(behind, k)
			}
		})
	}
}

func (e *env) groupPageText(w io.Writer, wide bool, pages []groupPage) {
	for i, p := range pages {
		if i > 0 {
			fmt.Fprintln(w)
		}
		writeTo(w, "%s: %s, %s, lag %d\n", p.Name, p.State,
			count(int64(len(p.Members)), "member"), p.Lag)
		if wide {
			writeTo(w, "protocol: %s %s\ncoordinator: %d\n", p.ProtocolType, p.Protocol, p.Coordinator)
			for _, m := range p.Members {
				writeTo(w, "member: %s at %s, client %s, %s\n", m.ID, m.Host, m.ClientID,
					count(int64(m.Partitions), "partition"))
			}
		}
		if len(p.Partitions) == 0 {
			continue
		}
		fmt.Fprintln(w)
		var rows [][]string
		for _, r := range p.Partitions {
			rows = append(rows, []string{
				r.Topic, strconv.Itoa(int(r.Partition)), offsetText(r.Committed),
				strconv.FormatInt(r.End, 10), strconv.FormatInt(r.Lag, 10), lagText(r.LagMs), r.Member,
			})
		}
		head := []string{"TOPIC", "PARTITION", "COMMITTED", "END", "LAG", "TIME-LAG", "MEMBER"}
		writeTable(w, head, rows, e.colorful(e.stdout))
	}
}

func offsetText(o int64) string {
	if o < 0 {
		return "-"
	}
	return strconv.FormatInt(o, 10)
}

// lagText is an age for people.
func lagText(ms *int64) string {
	if ms == nil {
		return "?"
	}
	d := time.Duration(*ms) * time.Millisecond
	steps := []time.Duration{time.Millisecond, time.Second, time.Minute}
	at := slices.IndexFunc([]time.Duration{time.Second, time.Hour}, func(b time.Duration) bool { return d < b })
	if at < 0 {
		at = 2
	}
	return d.Truncate(steps[at]).String()
}
