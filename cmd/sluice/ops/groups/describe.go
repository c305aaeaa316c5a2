package groups

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groupadmin"
	"github.com/sluicelog/sluice/cmd/sluice/ops/roundtrip"
)

// Detail describes a group.
type Detail struct {
	Name         string    `json:"name"`
	State        string    `json:"state"`
	Type         string    `json:"type"`
	ProtocolType string    `json:"protocol_type"`
	Protocol     string    `json:"protocol"`
	Coordinator  int32     `json:"coordinator"`
	Members      []Member  `json:"members"`
	Lag          int64     `json:"lag"`
	Partitions   []Lag     `json:"partitions"`
	Problems     []Problem `json:"problems,omitempty"`
	// Progress is set by Diagnose, if the brokers have samples.
	Progress *Progress `json:"progress,omitempty"`
	// Rebalances are set by Diagnose, newest first.
	Rebalances []activity.Rebalance `json:"rebalances,omitempty"`

	// listedBy has the topics whose acked retention lists the group.
	listedBy map[string]bool
}

// Member is a member of a group.
type Member struct {
	ID         string `json:"id"`
	InstanceID string `json:"instance_id,omitempty"`
	ClientID   string `json:"client_id"`
	Host       string `json:"host"`
	Partitions int    `json:"partitions"`
}

// Lag is the progress of a group in a partition. Without a committed offset it counts from the log start.
// End is -1 if the partition is unavailable.
type Lag struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Committed int64  `json:"committed_offset"` // -1: none
	Start     int64  `json:"start_offset"`
	End       int64  `json:"end_offset"`
	Lag       int64  `json:"lag"`
	// LagMs is the age of the first record that is not read yet; null when it is not known.
	LagMs     *int64   `json:"lag_ms"`
	Member    string   `json:"member,omitempty"`
	BlockedBy *Blocker `json:"blocked_by,omitempty"`
	// OnlyMarkers is true if the lag was read, and is only transaction markers and aborted records.
	OnlyMarkers bool `json:"-"`
	// Denied is true if End is -1 because the client may not describe the topic.
	Denied bool `json:"-"`
	// memberID identifies a sole Member, whose name other members may share.
	memberID string
}

// Describe returns the named groups, sorted by name. Time lags count from now.
func Describe(ctx context.Context, c *ops.Client, names []string, now time.Time) ([]Detail, error) {
	return describe(ctx, c, names, now, func([]Detail) {})
}

// readersAtOnce bounds the groups whose time lags are read in parallel, because each opens its own connections.
const readersAtOnce = 4

// describe calls alongside with the groups' offsets, while it reads their details.
func describe(ctx context.Context, c *ops.Client, names []string, now time.Time, alongside func([]Detail)) ([]Detail, error) {
	found, err := existing(ctx, c, names)
	if err != nil {
		return nil, explainMissing(ctx, c, found, err)
	}
	lags, err := c.Groups().Lag(ctx, found)
	if err != nil {
		return nil, err
	}

	var details, withProblems, plain []Detail // Each of the parallel steps has its own copy.
	for _, g := range found {
		details = append(details, detailOf(g, lags[g.Name]))
		plain = append(plain, detailOf(g, lags[g.Name]))
	}
	withProblems = slices.Clone(plain)

	roundtrip.Together(
		func() {
			for some := range slices.Chunk(details, readersAtOnce) {
				roundtrip.Each(ctx, some, func(ctx context.Context, d *Detail) { d.addUnread(ctx, c, now) })
			}
		},
		func() { addProblems(ctx, c, withProblems) },
		func() { alongside(plain) },
	)
	for i := range details {
		details[i].listedBy = withProblems[i].listedBy
		details[i].Problems = append(withProblems[i].Problems, details[i].uncommittedProblems()...)
	}
	return details, nil
}

// addUnread adds the time lags, and the open transactions that the group has not passed.
func (g *Detail) addUnread(ctx context.Context, c *ops.Client, now time.Time) {
	behind := lagging{}
	for i, row := range g.Partitions {
		if row.Lag > 0 {
			behind[ops.Partition{Topic: row.Topic, Number: row.Partition}] = &g.Partitions[i]
		} else if row.End >= 0 {
			g.Partitions[i].LagMs = new(int64)
		}
	}
	if len(behind) == 0 {
		return
	}
	if len(behind) > partitionsPerReader && !roundtrip.Far(ctx) {
		behind.addUnreadInParts(ctx, c, now)
		return
	}

	// Most partitions have no open transaction, so their reader starts before that is known.
	committed, err := behind.reader(ctx, c, kgo.ReadCommitted())
	decided := behind.addBlockers(ctx, c)
	if err != nil {
		return
	}
	defer committed.Close()

	maps.DeleteFunc(behind, func(p ops.Partition, _ *Lag) bool { return decided[p] != nil })
	for p := range behind {
		committed.PauseFetchPartitions(map[string][]int32{p.Topic: {p.Number}})
	}
	decided.addTimeLag(ctx, committed, now)
	if len(behind) == 0 {
		return
	}

	if uncommitted, err := behind.reader(ctx, c, kgo.ReadUncommitted()); err == nil {
		defer uncommitted.Close()
		behind.addTimeLag(ctx, uncommitted, now)
	}
}

func detailOf(g groupadmin.Group, lags []groupadmin.PartitionLag) Detail {
	p := Detail{
		Name: g.Name, State: g.State, Type: string(g.Type), ProtocolType: g.ProtocolType, Protocol: g.Assignor,
		Coordinator: g.Coordinator, Members: []Member{}, Partitions: []Lag{},
	}
	for _, m := range g.Members {
		row := Member{ID: m.ID, ClientID: m.ClientID, Host: m.Host, Partitions: len(m.Assigned)}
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
		row := Lag{
			Topic: l.Topic, Partition: l.Number, Committed: l.Position, Start: l.Start, End: l.End, Lag: l.Lag,
			Member: wording.SomeOf(names), Denied: l.Denied,
		}
		if len(l.Members) == 1 {
			row.memberID = l.Members[0].ID
		}
		p.Lag += row.Lag
		p.Partitions = append(p.Partitions, row)
	}
	return p
}

// lagging holds the partitions in which a group has unread records.
type lagging map[ops.Partition]*Lag

// A fetch returns an oversized batch only for its first partition. These limits let one fetch cover many partitions with batches
// of the usual size, and keep the response as small as one large batch.
const (
	firstBatchBytes   = 32 << 10
	firstBatchesBytes = 1 << 20
)

// reader starts to fetch the first unread records. It has no fetch session, which would take a round trip to close.
func (l lagging) reader(ctx context.Context, c *ops.Client, isolation kgo.IsolationLevel) (*ops.Client, error) {
	from := make(map[string]map[int32]kgo.Offset)
	for p, row := range l {
		if from[p.Topic] == nil {
			from[p.Topic] = make(map[int32]kgo.Offset)
		}
		from[p.Topic][p.Number] = kgo.NewOffset().At(max(row.Committed, row.Start))
	}

	// A near reader, such as the console in its broker, takes one batch at a time, because it decompresses all that it fetches.
	perPartition := int32(1)
	if roundtrip.Far(ctx) {
		perPartition = firstBatchBytes
	}
	return c.With(kgo.ConsumePartitions(from), kgo.FetchMaxPartitionBytes(perPartition), kgo.FetchMaxBytes(firstBatchesBytes),
		kgo.FetchMaxWait(100*time.Millisecond), kgo.KeepControlRecords(), kgo.FetchIsolationLevel(isolation), kgo.DisableFetchSessions(),
		kgo.ClientID(uses.DetailsClientID))
}

// addTimeLag reads the first unread record of each partition. The time lag stays unknown if that fails.
func (l lagging) addTimeLag(ctx context.Context, reader *ops.Client, now time.Time) {
	ctx, cancel := ops.Optional(ctx)
	defer cancel()
	l.readAges(ctx, reader, now)
}

func (l lagging) readAges(ctx context.Context, reader *ops.Client, now time.Time) {
	for pending := maps.Clone(l); len(pending) > 0 && ctx.Err() == nil; {
		reader.PollFetches(ctx).EachPartition(func(got kgo.FetchTopicPartition) {
			p := ops.Partition{Topic: got.Topic, Number: got.Partition}
			if row := pending[p]; row != nil && (row.setAge(got.Records, now) || got.Err != nil) {
				delete(pending, p)
				reader.PauseFetchPartitions(map[string][]int32{p.Topic: {p.Number}})
			}
		})
	}
}

// setAge reports whether the records determine the time lag. If only transaction markers are unread, it is zero.
func (l *Lag) setAge(unread []*kgo.Record, now time.Time) bool {
	for _, r := range unread {
		if !r.Attrs.IsControl() {
			l.LagMs = new(max(now.UnixMilli()-r.Timestamp.UnixMilli(), 0))
			if b := l.BlockedBy; b != nil && r.Offset >= b.Offset {
				b.Reached = true
			}
			return true
		}
		if r.Offset >= l.End-1 {
			l.LagMs, l.OnlyMarkers = new(int64), true
			return true
		}
	}
	return false
}
