package engine

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/replica/transport"
)

// slowLink is broker 1's detour. It bundles each append, and takes longer to broker 3 than to broker 2.
type slowLink struct {
	f       *fabric
	lines   map[kafkaproto.NodeID]chan parcel
	rejects atomic.Bool
	loses   atomic.Bool  // without a report
	direct  atomic.Int64 // bytes of batches on the transport
}

type parcel struct {
	bundle *transport.Bundle
	due    time.Time
}

func delayTo(n kafkaproto.NodeID) time.Duration {
	return time.Duration(2*n-3) * 400 * time.Millisecond
}

func (l *slowLink) Send(to kafkaproto.NodeID, m transport.Message) bool {
	if l.rejects.Load() {
		return false
	}
	if !l.loses.Load() {
		p := parcel{new(transport.Bundle), time.Now().Add(delayTo(to))}
		p.bundle.Add(m)
		l.lines[to] <- p
	}
	return true
}

func (l *slowLink) deliver(ctx context.Context, to kafkaproto.NodeID) {
	for {
		select {
		case <-ctx.Done():
			return
		case p := <-l.lines[to]:
			time.Sleep(time.Until(p.due))
			data, _ := p.bundle.Append(nil)
			messages, err := transport.ParseBundle(data, func() {})
			if err != nil {
				l.f.t.Error(err)
			}
			l.f.brokers[to-1].receiver.Load().Raft(1, messages)
		}
	}
}

func withDetour(t *testing.T, test func(l *slowLink, p *Partition)) {
	onThree(t, func(t *testing.T, f *fabric, p *Partition) {
		l := &slowLink{f: f, lines: map[kafkaproto.NodeID]chan parcel{2: make(chan parcel, 1000), 3: make(chan parcel, 1000)}}
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		for to := range l.lines {
			f.wg.Go(func() { l.deliver(ctx, to) })
		}

		f.allUp()
		f.brokers[0].engine.SetDetour(l)
		f.open(Spec{Replicas: on(1, 2, 3), Detour: true})
		for range 6 { // A group that has run for 2 s postpones its empty appends.
			time.Sleep(5 * tickEvery)
			mustCommit(t, p, "before")
		}
		time.Sleep(time.Second)
		f.mu.Lock()
		f.drops = func(_ kafkaproto.NodeID, m *transport.Message) bool {
			l.direct.Add(sizeOf(m))
			return false
		}
		f.mu.Unlock()

		test(l, p)
		f.same(*p.rep.Load().voters.Load()...)
	})
}

func TestDetourCarriesAllBatchesOfCaughtUpFollowers(t *testing.T) {
	withDetour(t, func(l *slowLink, p *Partition) {
		for range 200 {
			appendOne(t, p, "steady")
			time.Sleep(tickEvery / 4)
			if r, _ := p.Replication(); len(r.CaughtUp) != 3 {
				t.Fatalf("only %v have caught up", r.CaughtUp)
			}
		}

		began := time.Now()
		mustCommit(t, p, "last")
		if took := time.Since(began); took < delayTo(2) || took > delayTo(2)+tickEvery || l.direct.Load() > 0 {
			t.Errorf("a commit took %v, and %d bytes went directly", took, l.direct.Load())
		}
	})
}

func TestPendingAppendsAreRepeatedDirectly(t *testing.T) {
	for name, c := range map[string]struct {
		event  func(l *slowLink, p *Partition)
		within time.Duration
	}{
		"silent loss":   {func(*slowLink, *Partition) {}, (detourTicks + 2) * tickEvery},
		"reported loss": {func(l *slowLink, p *Partition) { l.f.brokers[0].engine.Unreachable(2, p.ID()) }, time.Millisecond},
		"rejection": {func(l *slowLink, p *Partition) {
			l.rejects.Store(true)
			appendOne(l.f.t, p, "rejected")
		}, time.Millisecond},
		"setting":  {func(l *slowLink, _ *Partition) { l.f.open(Spec{Replicas: on(1, 2, 3)}) }, time.Millisecond},
		"transfer": {func(l *slowLink, p *Partition) { l.f.brokers[0].engine.Transfer(p.ID(), 2) }, time.Millisecond},
		"reassignment": {func(l *slowLink, _ *Partition) {
			l.f.open(Spec{Replicas: on(1, 2), Detour: true})
		}, 3 * tickEvery},
		"shutdown": {func(l *slowLink, _ *Partition) { l.f.brokers[0].engine.SetStopping([]kafkaproto.NodeID{1}) }, 2 * tickEvery},
	} {
		t.Run(name, func(t *testing.T) {
			withDetour(t, func(l *slowLink, p *Partition) {
				l.loses.Store(true)
				_, fate := appendOne(t, p, "lost")
				time.Sleep(4 * tickEvery)
				if len(fate) > 0 {
					t.Fatal("the append did not take the detour")
				}

				c.event(l, p)
				time.Sleep(c.within)
				synctest.Wait()
				if len(fate) == 0 || <-fate != nil {
					t.Errorf("the append has not committed after %v", c.within)
				}
			})
		})
	}
}

func TestLossOnTheDetourRejectsNoWrite(t *testing.T) {
	withDetour(t, func(l *slowLink, p *Partition) {
		l.loses.Store(true)
		appendOne(t, p, "lost")
		r := p.rep.Load()
		r.mu.Lock()
		r.unsettled.bytes += unsettledMost
		r.mu.Unlock()

		for range 2 * detourTicks {
			time.Sleep(tickEvery)
			appendOne(t, p, "more")
			l.loses.Store(l.direct.Load() == 0)
		}
	})
}
