package engine

import (
	"cmp"
	"context"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/replica/transport"
)

// tickEvery is one tick of raft: elections begin after ten to twenty without a leader.
// That need not follow the distance: an election takes two round trips, and heartbeats arrive as often as they are sent.
const tickEvery = 100 * time.Millisecond

// schedule runs groups that have something to do. No group has a goroutine of its own.
type schedule struct {
	mu      sync.Mutex
	wake    sync.Cond
	queue   []*replicated
	stopped bool
	manual  bool
	parked  int  // workers that wait for wake
	waking  bool // one of them was signalled and has not run yet

	postponed *postponed
	workers   sync.WaitGroup
	ticker    clock.Timer
	aligned   bool // the last tick was aligned; guarded by mu
}

// startWorkers starts the goroutines that run groups, and the ticks; with manual neither: Run and Tick
// are the caller's then.
func (e *Engine) startWorkers(manual bool) {
	e.sched.wake.L, e.sched.manual = &e.sched.mu, manual
	if manual {
		return
	}
	for range max(8, 2*runtime.GOMAXPROCS(0)) { // some wait for the disk: a cut, files that are put in place
		e.sched.workers.Go(e.work)
	}
	e.sched.mu.Lock()
	e.sched.ticker = e.clock.AfterFunc(tickEvery, e.ticked)
	e.sched.mu.Unlock()
}

func (e *Engine) ticked() {
	e.Tick()
	// Only an idle engine aligns its ticks: brokers that tick in step would split votes more often.
	wait := tickEvery
	idle := e.Active() == 0

	e.sched.mu.Lock()
	defer e.sched.mu.Unlock()
	if idle {
		wait = clock.UntilTick(e.clock.Now(), tickEvery)
	} else if e.sched.aligned {
		wait += rand.N(tickEvery / 2)
	}
	e.sched.aligned = idle
	if !e.sched.stopped {
		e.sched.ticker.Reset(wait)
	}
}

// Tick lets one tick pass in every group that is not quiet.
func (e *Engine) Tick() {
	e.tickTurns()
	e.tickRejoining()
	e.tickSlowDisk()
	e.windows.tick()
	e.early.tick()
	active := e.ticking.list()
	if e.sched.manual {
		slices.SortFunc(active, func(a, b *replicated) int { return byName(a.p.tp, b.p.tp) })
	}
	blocked := e.disk.stalled.Load()
	for _, r := range active {
		if missed := r.tick(); missed >= blockedTicks {
			blocked = true
			r.sendWhileBlocked(missed)
		}
	}
	if blocked {
		e.resignReplaced()
	}
}

func byName(a, b kafkaproto.TopicPartition) int {
	return cmp.Or(strings.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
}

// enqueue has a worker run the group, once for however many calls.
func (e *Engine) enqueue(r *replicated) {
	if !r.queued.CompareAndSwap(false, true) {
		return
	}
	e.sched.mu.Lock()
	e.sched.queue = append(e.sched.queue, r)
	e.sched.signalLocked()
	e.sched.mu.Unlock()
}

// signalLocked wakes one worker at a time. A worker that leaves groups in the queue wakes the next, so a blocked group
// holds up no other, and a short burst does not wake them all.
func (s *schedule) signalLocked() {
	if len(s.queue) > 0 && s.parked > 0 && !s.waking {
		s.waking = true
		s.wake.Signal()
	}
}

// next takes a group off the queue; nil when there is none and wait is false, or the engine stops.
func (e *Engine) next(wait bool) *replicated {
	s := &e.sched
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(s.queue) == 0 && wait && !s.stopped {
		s.parked++
		s.wake.Wait()
		s.parked--
		s.waking = false
	}
	if len(s.queue) == 0 || s.stopped && wait {
		return nil
	}
	r := s.queue[0]
	s.queue[0] = nil
	if len(s.queue) == 1 {
		s.queue = s.queue[:0] // the next group uses its place
	} else {
		s.queue = s.queue[1:]
	}
	s.signalLocked()
	return r
}

func (e *Engine) work() {
	for r := e.next(true); r != nil; r = e.next(true) {
		r.queued.Store(false)
		r.runNow()
	}
}

// Run runs the groups that have something to do, on the caller's goroutine, until none has. It is for
// an engine that was made with Options.Manual.
func (e *Engine) Run() {
	for r := e.next(false); r != nil; r = e.next(false) {
		r.queued.Store(false)
		r.run()
	}
}

// spawn runs f beside the groups; with Options.Manual at once.
func (e *Engine) spawn(f func(context.Context)) {
	if e.sched.manual {
		f(context.Background())
		return
	}
	e.tasks.Go(f)
}

func (e *Engine) stopWorkers() {
	e.tasks.Close()
	s := &e.sched
	s.mu.Lock()
	s.stopped = true
	ticker := s.ticker
	s.mu.Unlock()
	if ticker != nil {
		ticker.Stop()
	}
	s.wake.Broadcast()
	s.workers.Wait()
}

// Raft takes messages of a peer (transport.Handler). Entries are written here and now, on the goroutine that
// has read them: they are in its processor's caches still, and a disk that is slow holds up who sends more.
func (e *Engine) Raft(from kafkaproto.NodeID, msgs []transport.Message) {
	var last *replicated
	stalled := e.isStalled(from)
	for i := range msgs {
		if stalled && delaysElection(&msgs[i].Raft) {
			msgs[i].Release()
			continue
		}
		p := e.ByID(msgs[i].Group)
		if p == nil {
			e.keepEarlyVote(&msgs[i])
		}
		if p == nil || p.rep.Load() == nil || p.managed && !e.managed.admit(p, from, &msgs[i].Raft) {
			msgs[i].Release() // not here yet, or no longer: raft sends again
			continue
		}
		r, writes := p.rep.Load(), msgs[i].Payload != nil && !e.sched.manual
		if last != nil && last != r {
			last.runNow()
			last = nil
		}
		r.put(msgs[i])
		if !writes {
			e.enqueue(r)
			continue
		}
		last = r
	}
	if last != nil {
		last.runNow()
	}
}

// Unreachable takes the news that messages to a peer were dropped (transport.Handler).
func (e *Engine) Unreachable(to kafkaproto.NodeID, id kafkaproto.PartitionID) {
	if p := e.ByID(id); p != nil {
		if r := p.rep.Load(); r != nil {
			r.unreachable(to)
		}
	}
}
