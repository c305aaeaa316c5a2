package engine

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/replica/internal/admission"
)

const (
	// idleAdmissionTicks is how long the ticks outlast the last ticket.
	idleAdmissionTicks = 10
	// admittedFor is how long after its last ticket a partition's followers are watched.
	admittedFor = 30 * time.Second

	// clusterBurst is how far producers with acks=0 may run ahead of the disks and links. An election waits for several
	// syncs, each behind that backlog. A single node has none, so singleBurst only stays below a request timeout of 30 s.
	clusterBurst, singleBurst = 2 * time.Second, 15 * time.Second
	// stoppingBurst is what a single node can still sync once it has read its sockets.
	stoppingBurst = 20 * time.Second
)

// admitter drives the admission machine. Its timer runs only while there are tickets. Any lock may be held when mu is taken.
type admitter struct {
	e         *Engine
	bystander atomic.Bool // since the last tick
	disabled  atomic.Bool // written under mu
	hasPeers  atomic.Bool // another broker has been up
	stopping  atomic.Bool
	disk      neededDisk

	mu         sync.Mutex
	machine    *admission.Machine // nil before the first ticket
	delay      time.Duration      // 0 until it is set
	partitions []*admitted
	timer      clock.Timer // nil without ticks
	idleTicks  int
	closed     bool
}

// admitted is the state of a partition that has had a ticket lately.
type admitted struct {
	a *admitter
	p *Partition

	inFlight atomic.Bool  // the log has tickets
	backlog  atomic.Int64 // the committed bytes that a running follower lacks
	entries  entrySizes   // the group's lock guards it
	unspread unspread

	// admitter.mu guards these.
	log     admission.Log
	cuts    uint64
	usedAt  time.Duration
	writers int // with a Turn that has not ended
}

// unlock releases mu, and notifies the writers whose waits have ended.
func (a *admitter) unlock() {
	if a.machine == nil {
		a.mu.Unlock()
		return
	}

	var ready []func()
	for _, t := range a.machine.Granted() {
		if t.Ready != nil {
			ready = append(ready, t.Ready)
		}
	}
	a.mu.Unlock()

	for _, f := range ready {
		f()
	}
}

// watchLocked returns the state of a partition that is about to get a ticket, and starts the ticks.
func (a *admitter) watchLocked(now time.Duration, p *Partition) *admitted {
	if a.machine == nil {
		a.machine = admission.New(now)
	}
	a.configureLocked()

	s := p.admitted.Load()
	if s == nil {
		s = &admitted{a: a, p: p, cuts: p.cuts.Load()}
		p.admitted.Store(s)
		a.partitions = append(a.partitions, s)
	}
	s.usedAt = now

	a.idleTicks = 0
	if a.timer == nil {
		a.armLocked()
	}
	return s
}

func (a *admitter) configureLocked() {
	if a.delay > 0 {
		a.machine.SetDelay(a.delay)
	}

	disabled := a.disabled.Load()
	a.machine.SetDisabled(disabled)

	switch {
	case a.hasPeers.Load():
		a.machine.SetBurst(admission.Burst{
			Length: clusterBurst, Lasting: disabled, Stopping: a.stopping.Load(), DiskNeeded: a.disk.needed.Load(),
		})
	case a.stopping.Load():
		a.machine.SetBurst(admission.Burst{Length: stoppingBurst, Lasting: true})
	default:
		a.machine.SetBurst(admission.Burst{Length: singleBurst, Lasting: disabled})
	}
}

// PrepareStop begins a shutdown. A single node then accepts a longer backlog with acks=0, because the page cache outlasts the process and
// a socket does not.
func (e *Engine) PrepareStop() { e.admitter.stopping.Store(true) }

// armLocked aligns the ticks with the wall clock, so that all brokers pause together.
func (a *admitter) armLocked() {
	a.timer = a.e.clock.AfterFunc(clock.UntilTick(a.e.clock.Now(), admission.TickEvery), a.tick)
}

func (a *admitter) tick() {
	a.disk.refresh(a.e)
	appended, other := a.e.store.WorkBytes()
	o := admission.Observation{
		SyncCost:  a.e.store.SyncCost(),
		Appended:  appended,
		OtherWork: other,
		Bystander: a.bystander.Swap(false),
		Rejoining: a.e.rejoining.hasReturned(),
		WallMs:    clock.Stamp(a.e.clock),
	}

	a.mu.Lock()
	defer a.unlock()
	if a.closed {
		return
	}

	now := a.e.clock.Steady()
	for _, s := range a.partitions {
		o.Backlog += s.reviewLocked(now)
	}
	a.configureLocked()
	a.machine.Tick(now, o)
	if a.machine.FoundDiskSlow() {
		a.e.noteSlowDisk()
	}

	a.idleTicks++
	if !a.machine.IsIdle() {
		a.idleTicks = 0
	}
	stop := a.idleTicks > idleAdmissionTicks

	a.partitions = slices.DeleteFunc(a.partitions, func(s *admitted) bool {
		unused := s.writers == 0 && s.log.IsIdle() && (stop || now-s.usedAt > admittedFor)
		if unused {
			s.p.admitted.Store(nil)
		}
		return unused
	})

	a.timer = nil
	if !stop {
		a.armLocked()
	}
}

// reviewLocked frees the tickets that will never become durable here. It returns the partition's backlog.
func (s *admitted) reviewLocked(now time.Duration) int64 {
	cuts := s.p.cuts.Load()
	if cuts == s.cuts && s.p.needsTurns() {
		s.advanceLocked(now) // A change between one replica and several reports nothing.
		return s.backlog.Load()
	}

	s.cuts = cuts
	s.backlog.Store(0)
	if s.writers > 0 || !s.log.IsIdle() {
		s.a.machine.Drop(now, &s.log)
	}
	return 0
}

// needsTurns is false if an append would fail.
func (p *Partition) needsTurns() bool { return p.Leadership().Leading && p.Offline() == nil }

// noteDurable follows each sync and each commit of the partition.
func (p *Partition) noteDurable() {
	s := p.admitted.Load()
	if s == nil || !s.inFlight.Load() {
		return
	}

	s.a.mu.Lock()
	defer s.a.unlock()
	s.advanceLocked(s.a.e.clock.Steady())
}

func (s *admitted) advanceLocked(now time.Duration) {
	s.a.machine.Advance(now, &s.log, s.p.log.SyncedOffset(), min(s.p.HighWatermark(), s.unspread.limit()))
	s.inFlight.Store(!s.log.IsIdle())
}

// SetAdmissionDelay sets the time that heavy writers may add to the writes of others (sluice.admission.delay.ms).
// With 0, every Turn that is not one-way begins at once, and those that wait begin within 100 ms.
func (e *Engine) SetAdmissionDelay(delay time.Duration) {
	a := &e.admitter
	a.mu.Lock()
	defer a.mu.Unlock()

	a.delay = delay
	a.disabled.Store(delay <= 0)
}

// backlog returns how long the admitted bytes need to become durable.
func (a *admitter) backlog() time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.machine == nil {
		return 0
	}
	return a.machine.Backlog(slowestSync)
}

// close ends all waits.
func (a *admitter) close() {
	a.mu.Lock()
	defer a.unlock()

	a.closed = true
	if a.timer != nil {
		a.timer.Stop()
	}
	for _, s := range a.partitions {
		a.machine.Drop(a.e.clock.Steady(), &s.log)
	}
}

// route identifies the followers of a partition. The bucket has its own bounds, and its delay is no sign of a load.
// But those bounds reject a batch, which a one-way writer would lose, so the bucket counts as a distant follower for it.
func (e *Engine) route(p *Partition, oneWay bool) (route admission.Route) {
	r := p.rep.Load()
	switch {
	case r == nil:
		return route
	case !r.detoured.Load():
	case oneWay:
		route = admission.Route{ID: 1, RoundTrip: detourTicks * tickEvery / 2}
	default:
		return route
	}

	if r.needsMoreThanAMajority() { // A slow follower must not hold back the partitions that can do without it.
		route.ID += 2
	}
	for _, peer := range *r.peers.Load() {
		route.ID += mixNode(peer.Node)
		route.RoundTrip = max(route.RoundTrip, e.distances.of(peer.Node))
	}
	return route
}

// mixNode makes the sums over different sets of brokers differ. Two sets that collided would share a window.
func mixNode(n kafkaproto.NodeID) uint64 {
	x := (uint64(n) + 1) * 0x9e3779b97f4a7c15
	return (x ^ x>>29) * 0xbf58476d1ce4e5b9
}

// entrySizes estimates the size of a leader's recent entries.
type entrySizes struct {
	index   uint64
	written int64

	count, bytes float64 // decaying sums
}

func (z *entrySizes) mean(index uint64, written int64) float64 {
	if z.index > 0 && index > z.index {
		z.count = z.count*0.99 + float64(index-z.index)
		z.bytes = z.bytes*0.99 + float64(written-z.written)
	}
	z.index = index
	z.written = written
	return z.bytes / max(z.count, 1)
}

// noteBacklog estimates what the slowest running voter lacks. The caller holds mu and leads.
func (r *replicated) noteBacklog() {
	s := r.p.admitted.Load()
	if s == nil {
		return
	}

	var lacks uint64
	for _, peer := range *r.peers.Load() {
		match := r.progressOf(peer.ID).Match
		due := r.dueFrom(peer.ID)
		if match > 0 && match < due && !r.followers.get(peer.ID).unfit && r.e.lives(peer.Node) && r.hasRoom(peer.Node) {
			lacks = max(lacks, due-match)
		}
	}
	s.backlog.Store(int64(float64(lacks) * s.entries.mean(r.g.Tail(), r.p.written.Load())))
}
