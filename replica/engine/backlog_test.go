package engine

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/replica/transport"
)

// TestBacklogStaysWithinTheWindow lets a follower with slow syncs return. Its first syncs must not cover all that it lacks.
func TestBacklogStaysWithinTheWindow(t *testing.T) {
	const size, missed = 200 << 10, 100
	for name, perTick := range map[string]int{"idle": 0, "writes outpace the window": 25} {
		t.Run(name, func(t *testing.T) {
			onThree(t, func(t *testing.T, f *fabric, p *Partition) {
				f.allUp()
				f.isolate(3, true)
				value := strings.Repeat("x", size)
				for range missed {
					mustCommit(t, p, value)
				}
				time.Sleep(2 * time.Second)
				defer f.slowSyncs(2*tickEvery, 3)()

				var most int64 // guarded by f.mu
				r := p.rep.Load()
				f.mu.Lock()
				f.drops = func(to kafkaproto.NodeID, m *transport.Message) bool {
					if to == 3 && m.Payload != nil { // the leader sends under its group's lock
						last := m.Raft.Index + uint64(len(m.Raft.Entries))
						most = max(most, int64(last-r.progressOf(30).Match)*size)
					}
					return false
				}
				f.mu.Unlock()
				f.isolate(3, false)

				for ticks := 0; f.at(3).LogEnd() < p.LogEnd(); ticks++ {
					if ticks == 25 {
						t.Fatalf("the follower is at %d of %d", f.at(3).LogEnd(), p.LogEnd())
					}
					for range perTick {
						appendOne(t, p, value)
					}
					time.Sleep(tickEvery)
					synctest.Wait()
				}

				f.mu.Lock()
				defer f.mu.Unlock()
				if limit := int64(sharedWindow/2 + 2*backlogPiece); perTick == 0 && most > limit {
					t.Errorf("%d bytes were unacknowledged, want at most %d", most, limit)
				}
			})
		})
	}
}

// returnFollower lets broker 3 miss some batches and return with slow syncs, once prepare has run. It calls sent under the
// group's lock for each append to that broker, and waits until the broker has caught up.
func returnFollower(t *testing.T, f *fabric, p *Partition, size, missed int, prepare func(), sent func(m *transport.Message)) {
	t.Helper()
	f.allUp()
	f.isolate(3, true)
	value := strings.Repeat("x", size)
	for range missed {
		mustCommit(t, p, value)
	}
	time.Sleep(2 * time.Second)
	defer f.slowSyncs(2*tickEvery, 3)()

	prepare()
	f.mu.Lock()
	f.drops = func(to kafkaproto.NodeID, m *transport.Message) bool {
		if to == 3 && m.Payload != nil {
			sent(m)
		}
		return false
	}
	f.mu.Unlock()
	f.isolate(3, false)

	for ticks := 0; f.at(3).LogEnd() < p.LogEnd(); ticks++ {
		if ticks == 50 {
			t.Fatalf("the follower is at %d of %d", f.at(3).LogEnd(), p.LogEnd())
		}
		time.Sleep(tickEvery)
		synctest.Wait()
	}
}

func TestBacklogThatCommitsNeedTakesNoTurns(t *testing.T) {
	for name, disable := range map[string]func(*Engine){
		"down": func(e *Engine) { e.BrokerDown(2) },
		"full": func(e *Engine) { e.BrokerFull(2, true) },
	} {
		t.Run(name, func(t *testing.T) {
			onThree(t, func(t *testing.T, f *fabric, p *Partition) {
				const size = 200 << 10
				r := p.rep.Load()
				var most atomic.Int64
				returnFollower(t, f, p, size, 100, func() { disable(r.e) }, func(m *transport.Message) {
					last := m.Raft.Index + uint64(len(m.Raft.Entries))
					most.Store(max(most.Load(), int64(last-r.progressOf(30).Match)*size))
				})
				if most.Load() <= 2*sharedWindow {
					t.Errorf("only %d bytes were unacknowledged, want the whole backlog", most.Load())
				}
			})
		})
	}
}

func TestBacklogHoldsOnlyItsShareOfEntries(t *testing.T) {
	onThree(t, func(t *testing.T, f *fabric, p *Partition) {
		r := p.rep.Load()
		shrink := func() {
			w := r.e.windows.of(3)
			w.mu.Lock()
			defer w.mu.Unlock()
			w.maxHeld = 1
		}

		var most atomic.Int64
		returnFollower(t, f, p, 16<<10, 1000, shrink, func(*transport.Message) {
			var held int64
			for _, m := range r.followers.get(30).held {
				held += int64(len(m.Raft.Entries))
			}
			most.Store(max(most.Load(), held))
		})
		if n := most.Load(); n == 0 || n > 400 { // One append of Raft has about 320 of these.
			t.Errorf("the leader held %d entries, want those of one append", n)
		}
	})
}

func TestWindowTakesTurns(t *testing.T) {
	var first, second lane
	for _, l := range []*lane{&first, &second} {
		l.r = new(replicated)
		l.r.lead.Store(&Leadership{Leading: true})
	}
	w := &window{limit: minWindow, queued: map[lane]bool{}}
	w.add(first, 7, minWindow)
	if w.admit(second, false) || w.admit(first, true) {
		t.Fatal("a full window admits a piece")
	}

	w.freeLocked(func(flight) bool { return true })
	if w.admit(first, false) {
		t.Error("a follower overtakes one that has waited longer")
	}
	if next, _ := w.next(); next != second || !w.admit(second, true) {
		t.Error("the follower that has waited longest gets no turn")
	}
}
