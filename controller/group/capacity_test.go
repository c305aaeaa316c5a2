package group

import (
	"fmt"
	"runtime"
	"testing"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/group/internal/classic"
	"github.com/sluicelog/sluice/controller/group/internal/shard"
	"github.com/sluicelog/sluice/controller/usage"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/memory"
	"github.com/sluicelog/sluice/log/producer"
)

// The memory of Apache Kafka 4.4.0 on OpenJDK 17, as "compat/rigs/kafka/kafka start" runs it. The live heap is the total of
// "jcmd PID GC.class_histogram", before and after a client created the things. Ids have 16 characters.
const (
	kafkaOutsideHeap = 176 << 20   // anonymous memory in /proc/PID/smaps
	kafkaHeapAtRest  = 206_999_384 // with the cleaner's 128 MiB, both coordinators and a topic of 100 partitions

	kafkaOffset          = 154 // 1,000 groups that committed 100 offsets each
	kafkaGroup           = 953 // 15,000 groups that committed one offset each
	kafkaTransactionalID = 313 // 15,000 ids that were initialized
	kafkaProducer        = 270 // 600 producers that wrote one batch to each of 100 partitions
)

// kafkaDefaultHeap is what kafka-server-start.sh sets on any machine.
const kafkaDefaultHeap = 1 << 30

// kafkaRoom returns the bytes for state in a process whose heap takes all that is left, up to its default, except for G1's
// reserve of 10%.
func kafkaRoom(process int64) int64 {
	return min(process-kafkaOutsideHeap, kafkaDefaultHeap)/10*9 - kafkaHeapAtRest
}

// commitToNewGroups commits offsets as a user with the default limit.
func commitToNewGroups(m *Machine, groups, partitions int) {
	u := usage.NewUser("User:a", -1, func(error) {})
	for g := range groups {
		in := &commitInput{group: fmt.Sprintf("%016d", g), generation: -1, retention: -1, user: u}
		for p := range partitions {
			in.partitions = append(in.partitions, shard.CommitPartition{Topic: "orders", Partition: int32(p)})
		}
		m.Step(coord.Now{}, 1, in, new(coord.Effects[any]))
	}
}

// TestDefaultsHoldAsMuchAsKafka divides what a single user may borrow by the charge for each thing. Kafka does best
// in the smallest process that holds its default heap.
func TestDefaultsHoldAsMuchAsKafka(t *testing.T) {
	const things = 10_000
	defer memory.SetLimit(memory.DefaultLimit)
	var others int64 // left by other tests
	for _, bytes := range memory.States() {
		others += bytes
	}
	for _, c := range []struct {
		name   string
		kafka  int64
		create func(*Machine, *producer.State)
	}{
		{"offsets", kafkaOffset, func(m *Machine, _ *producer.State) { commitToNewGroups(m, things/100, 100) }},
		{"groups", kafkaGroup, func(m *Machine, _ *producer.State) { commitToNewGroups(m, things, 1) }},
		{"transactional ids", kafkaTransactionalID, func(m *Machine, _ *producer.State) {
			for i := range things {
				_ = m.env.Charges.Charge(usage.NewUser("User:a", -1, nil), usage.TransactionalID, usage.Thing{ID: fmt.Sprintf("%016d", i)}, 0, false)
			}
		}},
		{"producers", kafkaProducer, func(_ *Machine, s *producer.State) {
			const now = 1_800_000_000_000
			for i := range kafkaproto.Offset(things) {
				s.Append(producer.Batch{Producer: kafkaproto.ProducerID(i), BaseOffset: i, MaxTimestamp: now}, now)
				s.Commit(i + 1)
			}
		}},
	} {
		m, s, before := NewMachine(DefaultConfig()), producer.New(producer.Options{}), memory.StateRoom()
		s.SetCounted(true)
		c.create(m, s)
		charged := before - memory.StateRoom()
		m.Unloaded()
		s.SetCounted(false)
		for _, process := range []int64{512 << 20, 1 << 30, kafkaDefaultHeap + kafkaOutsideHeap, 4 << 30} {
			memory.SetLimit(process)
			sluice, kafka, report := (memory.StateRoom()+others)*things/charged, kafkaRoom(process)/c.kafka, t.Logf
			if sluice < kafka {
				report = t.Errorf
			}
			report("%s in %d MiB: %d at %d bytes, and %d in Kafka", c.name, process>>20, sluice, charged/things, kafka)
		}
	}
}

func heap() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

// TestIdleGroupsTakeNoMoreThanTheirCharge leaves groups with one offset that once had more.
func TestIdleGroupsTakeNoMoreThanTheirCharge(t *testing.T) {
	for _, c := range []struct {
		name               string
		groups, partitions int
		member             bool
	}{{"deleted offsets", 1000, 40, false}, {"a member that left", 2500, 1, true}} {
		m, before, room := NewMachine(DefaultConfig()), heap(), memory.StateRoom()
		commitToNewGroups(m, c.groups, c.partitions)
		for _, id := range m.sortedGroups() {
			m.env.Out = new(coord.Effects[any])
			for _, k := range m.offsets.Keys(id, "")[1:] {
				m.offsets.Write(k, nil, nil)
			}
			for _, members := range [][]classic.MemberValue{{{ID: "m"}}, nil} {
				if v := (&classic.GroupValue{ProtocolType: "consumer", Members: members}); c.member {
					if err := m.classic.Apply(shard.Key{Group: id}, classic.AppendValue(nil, v)); err != nil {
						t.Fatal(err)
					}
				}
			}
		}
		m.Tick(coord.Now{Steady: sweepMs}, new(coord.Effects[any]))
		held, charged, report := heap()-before, room-memory.StateRoom(), t.Logf
		if held > charged+charged/4 {
			report = t.Errorf
		}
		report("%s: %d bytes held, %d charged", c.name, held/int64(c.groups), charged/int64(c.groups))
		m.Unloaded()
	}
}

func TestOffsetsTakeNoMoreThanTheirCharge(t *testing.T) {
	for _, partitions := range []int{1, 10, 100, 1000} {
		m, before, room := NewMachine(DefaultConfig()), heap(), memory.StateRoom()
		commitToNewGroups(m, 60_000/(partitions+10), partitions)
		held, charged, report := heap()-before, room-memory.StateRoom(), t.Logf
		if held > charged+charged/5 {
			report = t.Errorf
		}
		report("%d partitions: %d bytes held, %d charged", partitions, held, charged)
		m.Unloaded()
	}
}
