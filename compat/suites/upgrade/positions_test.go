package upgrade

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

const quietTopic = "quiet"

// The partitions of quietTopic.
const (
	busyPartition  int32 = iota
	oldPartition         // has a record from before the groups
	emptyPartition       // gets its first record after the finalization, while the groups are stopped
	firstWoken           // This and the next two get their first records in the rounds of the upgrade.

	quietPartitions = firstWoken + 3
)

// quietGroups have one member each, which starts at the end and stays in its group through an upgrade.
type quietGroups struct {
	*fleet
	members  []*quietMember
	producer *kgo.Client
}

type quietMember struct {
	group    string
	protocol []kgo.Opt
	// commits means that it commits the records that it has received, and no other partition.
	commits bool
	client  *kgo.Client
}

func startQuietGroups(f *fleet) *quietGroups {
	g := &quietGroups{fleet: f, producer: f.Connect(kgo.RecordPartitioner(kgo.ManualPartitioner())), members: []*quietMember{
		{group: "quiet-classic", commits: true},
		{group: "quiet-consumer", commits: true, protocol: []kgo.Opt{kgo.ServerSideBalancer()}},
		{group: "live-feed"},
	}}
	f.Must(f.createTopic(quietTopic, quietPartitions))
	g.write(oldPartition)

	for _, m := range g.members {
		g.join(m)
	}
	g.findEnd()
	return g
}

func (g *quietGroups) join(m *quietMember) {
	m.client = g.Connect(slices.Concat(m.protocol, []kgo.Opt{
		kgo.ConsumerGroup(m.group), kgo.ConsumeTopics(quietTopic), kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()), kgo.DisableAutoCommit(),
	})...)
}

func (g *quietGroups) write(partition int32) *kgo.Record {
	g.T.Helper()
	record := &kgo.Record{Topic: quietTopic, Partition: partition}
	g.Must(g.producer.ProduceSync(g.T.Context(), record).FirstErr())
	return record
}

// findEnd writes until every member has a position in busyPartition, and lets each read to the end.
func (g *quietGroups) findEnd() {
	g.T.Helper()
	for _, m := range g.members {
		g.Poll("a first record", func() bool {
			g.write(busyPartition)
			return g.poll(m, 100*time.Millisecond) != nil
		})
	}

	last := g.write(busyPartition)
	for _, m := range g.members {
		g.Poll("the last record", func() bool {
			record := g.poll(m, time.Second)
			return record != nil && record.Offset == last.Offset
		})
	}
}

// poll returns a member's next record, or nil. It passes over the errors of a restart.
func (g *quietGroups) poll(m *quietMember, limit time.Duration) *kgo.Record {
	g.T.Helper()
	ctx, cancel := context.WithTimeout(g.T.Context(), limit)
	defer cancel()
	for ctx.Err() == nil {
		for record := range m.client.PollRecords(ctx, 1).RecordsAll() {
			if m.commits {
				g.Eventually(func() error { return m.client.CommitRecords(g.T.Context(), record) })
			}
			return record
		}
	}
	return nil
}

// receive writes a record, which must be the next that each member gets.
func (g *quietGroups) receive(partition int32) {
	g.T.Helper()
	g.wantNext(g.write(partition))
}

func (g *quietGroups) wantNext(want *kgo.Record) {
	g.T.Helper()
	for _, m := range g.members {
		got := g.poll(m, site.Patience)
		if got == nil || got.Partition != want.Partition || got.Offset != want.Offset {
			g.T.Fatalf("%s has received %+v, want offset %d of partition %d", m.group, got, want.Offset, want.Partition)
		}
	}
}

// hasStart reports whether a group has an offset in a partition.
func (g *quietGroups) hasStart(m *quietMember, partition int32) (has bool) {
	g.T.Helper()
	g.Eventually(func() error {
		offsets, err := kadm.NewClient(g.producer).FetchOffsets(g.T.Context(), m.group)
		_, has = offsets.Lookup(quietTopic, partition)
		return err
	})
	return has
}

// wantNoStarts is for the time before the finalization, when a rollback must find only the members' own commits.
func (g *quietGroups) wantNoStarts() {
	g.T.Helper()
	for _, m := range g.members {
		if g.hasStart(m, emptyPartition) {
			g.T.Fatalf("%s has a start before the finalization", m.group)
		}
	}
}

// finish requires that the finalization has given the committing groups their starts, without a commit or a restart of theirs.
func (g *quietGroups) finish() {
	g.T.Helper()
	for _, m := range g.members {
		g.Poll(fmt.Sprint("the start of ", m.group), func() bool { return g.hasStart(m, emptyPartition) == m.commits })
	}
	g.receive(busyPartition)

	for _, m := range g.members {
		m.client.Close()
		if g.hasStart(m, oldPartition) {
			g.T.Errorf("%s has a start in a partition with older records", m.group)
		}
	}
	meanwhile := g.write(emptyPartition)

	g.members = slices.DeleteFunc(g.members, func(m *quietMember) bool { return !m.commits })
	for _, m := range g.members {
		g.join(m)
	}
	g.wantNext(meanwhile)
	g.receive(busyPartition)
}

// lastWithExpiryByTime is n of the last release 0.n in which time alone expires an offset.
const lastWithExpiryByTime = 13

// This release keeps an unused offset while its records last, even before the finalization. A rollback expires it.
func TestRollbackExpiresOffsetsByTime(t *testing.T) {
	t.Parallel()
	clock, err := cluster.NewClock(t)
	if err != nil {
		cluster.SkipUnlessRequired(t, "%v", err)
	}
	previous := release(t, lastWithExpiryByTime)
	s := site.New(t, 1, cluster.Options{Binary: previous, Overrides: []string{
		"offsets.topic.num.partitions=1", "offsets.retention.check.interval.ms=200", "log.retention.ms=-1", "sluice.http.listeners=",
	}})
	s.Start()
	s.Sluice("topic create kept trimmed -p 1")
	restart := func(binary string, ahead time.Duration) {
		s.Stop()
		s.Must(clock.Set(ahead))
		s.Brokers[0].SetBinary(binary)
		s.Start()
	}

	restart(clock.Binary, -8*24*time.Hour)
	s.Sluice("group seek unused --topic kept --to start")
	s.Sluice("group seek passed --topic trimmed --to start") // Its expiry shows that the coordinator has checked.

	restart(clock.Binary, 0)
	s.Sluice("group seek recent --topic kept --to start")
	s.Produce("trimmed", 0, 1)
	s.Sluice("topic trim trimmed --to end --yes")
	s.Await(`^recent\nunused\n$`, "group list -o name")

	restart(previous, 0)
	s.Await(`^recent\n$`, "group list -o name")
}
