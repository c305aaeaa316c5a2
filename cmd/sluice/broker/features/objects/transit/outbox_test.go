package transit

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/raftdata"
	"github.com/sluicelog/sluice/replica/transport"
)

// sized is a payload that is never loaded.
type sized int64

func (s sized) Size() int64                     { return int64(s) }
func (s sized) Load() ([][]byte, func(), error) { panic("the outbox does no I/O") }

// model drives an outbox. Each append has a group of its own, so its fate can be followed.
type model struct {
	t      *testing.T
	random *rand.Rand
	o      *outbox
	now    time.Duration

	appends   int32
	unsettled map[kafkaproto.PartitionID]kafkaproto.NodeID // taken, and neither delivered nor reported as lost
	uploading []*object
	calling   []*section
}

func (m *model) settle(groups []kafkaproto.PartitionID) {
	for _, group := range groups {
		if _, ok := m.unsettled[group]; !ok {
			m.t.Fatalf("append %d is settled twice", group.Partition)
		}
		delete(m.unsettled, group)
	}
}

func (m *model) lose(lost loss) {
	m.settle(lost.groups)
	for group, to := range m.unsettled {
		if len(lost.groups) > 0 && to == lost.to {
			m.t.Fatalf("append %d is still pending after a failure", group.Partition)
		}
	}
}

func (m *model) offer() {
	m.appends++
	to := kafkaproto.NodeID(m.random.IntN(2))
	message := transport.Message{
		Group: kafkaproto.PartitionID{Partition: m.appends}, Payload: sized(1 << m.random.IntN(21)),
		Raft: raftdata.Message{Type: raftdata.MsgApp, Entries: make([]raftdata.Entry, 1)},
	}

	passed := m.o.link(to).passes
	taken, lost := m.o.offer(m.now, to, &message)
	if taken && !passed {
		m.t.Fatal("an append was taken without a test")
	}
	if taken {
		m.unsettled[message.Group] = to
	}
	m.lose(lost)
}

func (m *model) endUpload() {
	if len(m.uploading) == 0 {
		return
	}
	i := m.random.IntN(len(m.uploading))
	m.o.release(m.uploading[i])
	m.calling = append(m.calling, m.uploading[i].sections...)
	m.uploading = slices.Delete(m.uploading, i, i+1)
}

func (m *model) endCall(fails bool) {
	if len(m.calling) == 0 {
		return
	}
	i := m.random.IntN(len(m.calling))
	s := m.calling[i]
	m.calling = slices.Delete(m.calling, i, i+1)

	if fails {
		m.lose(m.o.failed(m.now, s, timedOut, "injected"))
		return
	}
	if !s.lost {
		m.settle(s.bundle.Groups())
	}
	m.o.delivered(m.now, s)
}

func (m *model) pass(d time.Duration) {
	m.now += d
	m.uploading = append(m.uploading, m.o.take(m.now)...)
}

func TestOutboxSettlesEachAppendOnceWithinItsBounds(t *testing.T) {
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		m := &model{t: t, random: random, o: newOutbox(1 << (20 + seed%6)), unsettled: make(map[kafkaproto.PartitionID]kafkaproto.NodeID)}
		hangs := seed%4 == 0
		for step := range 1500 {
			switch n := random.IntN(10); {
			case n < 5:
				m.offer()
			case n < 7:
				m.pass(time.Duration(random.IntN(200)) * time.Millisecond)
			case n < 8:
				m.endUpload()
			case !hangs || step < 100:
				m.endCall(random.IntN(40) == 0)
			}

			const headers = 200 // of the last append
			if m.o.used > m.o.limit+headers || m.o.link(0).calls > maxSections || m.o.link(1).calls > maxSections {
				t.Fatalf("seed %d: %d of %d bytes, %d and %d calls", seed, m.o.used, m.o.limit, m.o.link(0).calls, m.o.link(1).calls)
			}
		}

		m.pass(closeEvery)
		for len(m.uploading)+len(m.calling) > 0 {
			m.endUpload()
			m.endCall(false)
		}
		if len(m.unsettled) > 0 || m.o.used != 0 || m.o.link(0).calls != 0 || m.o.link(1).calls != 0 {
			t.Fatalf("seed %d: %d appends are unsettled, and %d bytes are held", seed, len(m.unsettled), m.o.used)
		}
	}
}

func TestPausesAfterFailures(t *testing.T) {
	var b breaker
	now := time.Duration(0)
	for _, seconds := range []time.Duration{0, 1, 30, 60, 120, 240, 300, 300} {
		b.fail(now)
		now += seconds * time.Second
		if seconds > 0 && b.beginTest(now-1) || !b.beginTest(now) || b.beginTest(now) {
			t.Fatalf("failure %d is not followed by one test after %d s", b.failures, seconds)
		}
	}

	for range provenAfter {
		b.succeed()
	}
	b.fail(now)
	if !b.beginTest(now) {
		t.Error("a proven path is not tested at once")
	}
}

func TestLargeAppendGoesDirectlyWithoutAFailure(t *testing.T) {
	for limit, size := range map[int64]sized{128 << 20: 9 << 20, 1 << 20: 600 << 10} {
		o := newOutbox(limit)
		o.link(2).succeed()
		o.offer(0, 2, &transport.Message{Payload: sized(1)})
		if taken, lost := o.offer(0, 2, &transport.Message{Payload: size}); taken || len(lost.groups) > 0 || !o.link(2).passes {
			t.Errorf("%d of %d bytes: taken is %t, and %v are lost", size, limit, taken, lost.groups)
		}
	}
}

func TestLastingFallback(t *testing.T) {
	// Each character is a minute: all bytes go directly, half of them, a tenth, none, or there are no bytes.
	tenths := map[rune]int64{'D': 10, 'H': 5, 't': 1, 'b': 0}
	for minutes, want := range map[string]bool{
		"DDDDDDD": false, "DDDDDDDD": true, "HHHHHHHH": true, "DDbDDDbDDD": true, "DbDbDbDbDbD": false,
		"tttttttttt": false, "DDDDDDDDDb": false, "DDDDDDDDD.": false, "DDDDDDDD..........D": false,
	} {
		var u usage
		now := -time.Hour // The monotonic clock may begin below zero.
		for _, minute := range minutes {
			if direct, written := tenths[minute]; written {
				u.add(now, direct, true)
				u.add(now, 10-direct, false)
			}
			now += time.Minute
		}
		if u.isLasting(now) != want {
			t.Errorf("%s: want %t", minutes, want)
		}
	}
}
