package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/replica/group"
	"github.com/sluicelog/sluice/replica/transport"
)

// Options is what an engine runs on.
type Options struct {
	Store  *store.Store
	Clock  clock.Clock
	Logger *slog.Logger

	// What partitions with several replicas need; none of it without them.

	// Self is this broker.
	Self kafkaproto.NodeID
	// Transport sends to the other brokers. Engine.Raft takes what comes from them.
	Transport Sender
	// Files fetches segments from them; Engine.Stream gives those of this broker.
	Files Opener
	// OnLeadership is told each change of a partition's leadership, without locks held: for one partition
	// one call after the other, in the order of the changes.
	OnLeadership func(*Partition, Leadership)
	// OnPlaced is told, on the leader, that a partition is on the replicas that Open asked for. It must
	// not block; a new leader says it again.
	OnPlaced func(*Partition, []Replica)
	// MayRemove is asked repeatedly, on the leader and under the group's lock, before a reassignment removes a replica that
	// is not lost or corrupt. It must not block. Nil allows every removal.
	MayRemove func(p *Partition, n kafkaproto.NodeID, down bool) bool
	// MayReplace is asked repeatedly before a snapshot replaces a follower's log. It must not block. Nil allows all.
	MayReplace func(*store.Log, *store.Manifest) bool
	// OnUnusable is told of a replica here that is out of use while there are others. It must not block.
	OnUnusable func(*Partition)
	// OnShortage is called repeatedly while a replica may be Overfull. It must not block.
	OnShortage func()
	// OnStranded is called when a partition has lost its leadership while the disk is stalled or blocks a write. Earlier
	// appends and waits may not finish until the disk responds. It must not block.
	OnStranded func()
	// MayVoteWith reports whether a managed group may exchange votes with a broker. It must not block; nil allows all.
	MayVoteWith func(kafkaproto.NodeID) bool
	// OnEligible passes a request of a two-replica partition to the controller. It must not block.
	OnEligible func(EligibleChange)
	// LagMax is how long a replica may have less than everything before it counts as out of sync
	// (replica.lag.time.max.ms); 0: 30 s.
	LagMax time.Duration
	// LazyCommit is for a broker that sends no consumers to followers. Unless another batch follows, they then learn the
	// high watermark from the next heartbeat, within 300 ms, and not from a message of its own within 100 ms.
	LazyCommit bool
	// Manual: no goroutine, no ticks; Tick and Run are the caller's.
	Manual bool
}

// Sender is the part of a transport that the engine uses. Send does not block.
type Sender interface {
	Send(to kafkaproto.NodeID, m transport.Message)
}

// Opener is the part of a transport that brings files.
type Opener interface {
	OpenStream(ctx context.Context, to kafkaproto.NodeID, method uint16, body []byte) (io.ReadCloser, error)
}

// Engine holds this broker's partitions.
type Engine struct {
	store    *store.Store
	clock    clock.Clock
	log      *slog.Logger
	retryLog *slog.Logger // limits the warnings of what Raft retries

	self         kafkaproto.NodeID
	lagTicks     int
	lazyCommit   bool
	transport    Sender
	detour       atomic.Pointer[Detour]
	files        Opener
	tasks        *task.Group // what takes longer than a step of a group
	onLeadership func(*Partition, Leadership)
	onPlaced     func(*Partition, []Replica)
	mayRemove    func(*Partition, kafkaproto.NodeID, bool) bool
	mayReplace   func(*store.Log, *store.Manifest) bool
	onUnusable   func(*Partition)
	onEligible   func(EligibleChange)
	onStranded   func()
	onShortage   func()
	disk         diskHealth
	credit       credit
	stopping     atomic.Pointer[[]kafkaproto.NodeID]
	managed      managedPeers
	sched        schedule
	ticking      tickingGroups
	brokers      brokers
	turns        turns
	early        earlyVotes
	rejoining    rejoining
	distances    distances
	windows      windows
	admitter     admitter
	catchUp      throttle // of what is sent to replicas that are being added
	fetched      throttle // of the files that are fetched for those here
	keepsLeaders atomic.Bool
	reportedLoss atomic.Bool // of the previous data directory

	mu struct {
		sync.RWMutex
		byTP map[kafkaproto.TopicPartition]*Partition
		byID map[kafkaproto.PartitionID]*Partition
		shut bool
	}
}

// New makes an engine without partitions; the caller opens them from its metadata.
func New(o Options) *Engine {
	e := &Engine{store: o.Store, clock: o.Clock, log: o.Logger.With("component", "replica"),
		self: o.Self, transport: o.Transport, files: o.Files, onLeadership: o.OnLeadership, onPlaced: o.OnPlaced,
		onUnusable: o.OnUnusable, onEligible: o.OnEligible, onStranded: o.OnStranded, onShortage: o.OnShortage, mayRemove: o.MayRemove}
	e.managed.mayVoteWith, e.lazyCommit, e.mayReplace = o.MayVoteWith, o.LazyCommit, o.MayReplace
	e.retryLog = limitWarnings(e.log, e.clock)
	e.windows.e = e
	e.admitter.e = e
	e.lagTicks = int(cmp.Or(o.LagMax, 30*time.Second) / tickEvery)
	e.mu.byTP = make(map[kafkaproto.TopicPartition]*Partition)
	e.mu.byID = make(map[kafkaproto.PartitionID]*Partition)
	e.tasks = task.NewGroup(e.clock, nil)
	if o.Manual {
		e.sched.postponed = new(postponed)
	}
	e.startWorkers(o.Manual || o.Transport == nil)
	return e
}

// opening is a partition that is about to get a group.
type opening struct {
	p *Partition
	s *Spec
}

// startReplicas notes the first configurations of new groups, all of them with one sync: a topic may have
// thousands.
func (e *Engine) startReplicas(groups []opening) error {
	var starts []store.ReplicaStart
	for _, o := range groups {
		if self := o.s.replicaOn(e.self); self != 0 && !o.p.log.Replicated() {
			starts = append(starts, store.ReplicaStart{Log: o.p.log, Conf: o.s.firstConf(o.p.log, self)})
		}
	}
	return e.store.StartReplicas(starts)
}

// Open opens or makes the partitions, with one journal commit for those in solo form, which are led
// from then on, and one for the groups that are new. A partition whose log is damaged is opened offline: it answers errors, and the others go
// on. So do they when one cannot be opened at all; the error names it. A partition that is open is
// told of its new replicas.
func (e *Engine) Open(specs ...Spec) error {
	opened, logs := make([]*Partition, 0, len(specs)), make([]*store.Log, 0, len(specs))
	var groups []opening
	if err := e.replaceCorrupt(specs); err != nil {
		return err
	}
	var failed []error
	for i := range specs {
		s := &specs[i]
		e.forgetIfComplete(s)
		if p := e.ByID(s.ID); p != nil && p.isReplica(s.replicaOn(e.self)) {
			if err := e.assign(p, s); err != nil {
				failed = append(failed, err)
			}
			continue
		} else if p != nil { // it was taken away and given again, and this broker heard of both at once
			e.withdraw(s.ID)
			if err := e.store.ReplaceLog(s.ID); err != nil {
				failed = append(failed, err)
				continue
			}
		}
		p, err := e.openReplica(s)
		if err != nil {
			failed = append(failed, fmt.Errorf("open %s: %w", s.TP, err))
			continue
		}
		switch {
		case p.log.Offline() != nil:
			p.shared.Store(!s.solo())
		case s.solo() && !p.log.Replicated(): // else it stopped on its way back to the solo form
			logs = append(logs, p.log)
		default:
			groups = append(groups, opening{p, s})
			continue
		}
		opened = append(opened, p)
	}
	if err := e.startReplicas(groups); err != nil {
		return errors.Join(append(failed, err)...)
	}
	for _, o := range groups {
		if err := e.replicate(o.p, o.s); err != nil {
			failed = append(failed, fmt.Errorf("open %s: %w", o.s.TP, err))
			continue
		}
		opened = append(opened, o.p)
	}
	if err := e.store.StartSolo(logs...); err != nil {
		return errors.Join(append(failed, fmt.Errorf("lead %d partitions: %w", len(logs), err))...)
	}
	for _, p := range opened {
		if p.rep.Load() == nil && !p.shared.Load() {
			p.log.Observe(p.observe)
			p.advance()
		}
	}
	if !e.add(opened) {
		return errShut
	}
	for _, o := range groups { // not before: what others answer finds a group only now
		if r := o.p.rep.Load(); r != nil {
			e.begin(r, o.s)
		}
	}
	for _, p := range opened {
		e.tellAlone(p)
	}
	return errors.Join(failed...)
}

// tellAlone tells of a partition that was opened, if it has no group.
func (e *Engine) tellAlone(p *Partition) {
	switch {
	case p.rep.Load() != nil:
	case p.log.Offline() == nil:
		e.tellLeadership(p, p.Leadership())
	default:
		e.tellUnusable(p)
	}
}

// openReplica makes the partition, without a group, over the log of this broker's replica.
func (e *Engine) openReplica(s *Spec) (*Partition, error) {
	l, err := e.openLog(s)
	if err == nil {
		err = l.Remember(s.others(e.self))
	}
	if err != nil {
		return nil, err
	}
	p := newPartition(l, e.self)
	p.postponed = e.sched.postponed
	p.SetMinInSync(s.MinInSync)
	p.managed, p.clustered = s.Managed, e.transport != nil
	p.replica.Store(s.replicaOn(e.self))
	return p, nil
}

// others tells whether other brokers have what the partition holds, too.
func (s *Spec) others(self kafkaproto.NodeID) bool {
	return slices.ContainsFunc(s.Replicas, func(m Replica) bool { return m.Node != self && !m.isIn(s.Adding) })
}

// replicaOn is the id of the replica on a broker; 0: it has none.
func (s *Spec) replicaOn(n kafkaproto.NodeID) uint64 {
	for _, m := range s.Replicas {
		if m.Node == n {
			return m.ID
		}
	}
	return 0
}

// add puts partitions into service; false when the engine is closed.
func (e *Engine) add(opened []*Partition) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.mu.shut {
		return false
	}
	for _, p := range opened {
		e.mu.byTP[p.tp] = p
		e.mu.byID[p.id] = p
	}
	return true
}

// assign tells an open partition of its replicas. One in solo form that gets more goes into its
// replicated form, with clients running.
func (e *Engine) assign(p *Partition, s *Spec) error {
	defer p.postponed.hold()()
	r := p.rep.Load()
	if r == nil {
		if s.solo() || p.log.Offline() != nil {
			return nil
		}
		p.form.Lock() // appends wait, as the log must be synced to its end
		defer p.form.Unlock()
		if err := e.replicate(p, s); err != nil {
			return fmt.Errorf("replicate %s: %w", p.tp, err)
		}
		if p.rep.Load() == nil {
			e.tellUnusable(p)
			return nil
		}
		e.begin(p.rep.Load(), s)
		e.settle(p)
		return nil
	}
	if s.solo() {
		err := e.toSolo(p, r)
		if p.rep.Load() == nil && err == nil {
			e.tellLeadership(p, p.Leadership())
		}
		return err
	}
	r.mu.Lock()
	moves := r.assign(s)
	r.mu.Unlock()
	if moves {
		e.Wake(p.id) // a leader without ticks would not begin
	}
	return nil
}

// settle waits until the only voter of a group that has just left its solo form leads it, so that
// writers find no gap: its vote, its own acknowledgement, each durable.
func (e *Engine) settle(p *Partition) {
	r := p.rep.Load()
	for range 5 {
		if r.run(); r.lead.Load().Leading || p.log.Flush() != nil {
			return
		}
	}
}

// errSolo is why a group is out of use whose partition has gone back to its solo form.
var errSolo = errors.New("partition is in single-replica mode")

// toSolo takes a partition of which this broker has the only replica left back to its solo form, with
// clients running. A group that is not at rest stays as it is: one voter commits by itself as well.
func (e *Engine) toSolo(p *Partition, r *replicated) error {
	var after after
	defer func() { after.run() }()
	p.form.Lock() // appends find the new form behind it
	defer p.form.Unlock()
	r.mu.Lock()
	defer r.mu.Unlock()
	conf := r.g.Conf()
	if r.dead != nil || r.g.Blocked() != nil || len(conf.Voters) != 1 || conf.Voters[0] != r.self ||
		len(conf.VotersOutgoing)+len(conf.Learners)+len(conf.LearnersNext) > 0 {
		return nil
	}
	if err := p.log.StopReplica(); err != nil {
		e.log.Info("partition stays in replicated mode", "partition", p.tp.String(), "error", err)
		return nil
	}
	r.dead = errSolo
	r.refuseAsked(&after)
	r.stopTicks()
	if err := e.store.StartSolo(p.log); err != nil {
		return fmt.Errorf("lead %s: %w", p.tp, err)
	}
	p.log.Observe(p.observe)
	p.rep.Store(nil)
	p.advance()
	return nil
}

// replicate makes the partition's group; begin follows. There is none when the log is found to be damaged.
func (e *Engine) replicate(p *Partition, s *Spec) error {
	r, err := e.newReplicated(p, s)
	if why := p.log.Offline(); err != nil && why != nil && kafkaproto.IsCorrupt(why) {
		p.shared.Store(true)
		return nil
	}
	if err != nil {
		return err
	}
	p.log.Observe(r.observe)
	p.rep.Store(r)
	return nil
}

// begin lets time pass in a group that can be reached. The preferred leader asks to be elected at once, and so
// does the only voter.
func (e *Engine) begin(r *replicated, s *Spec) {
	first := s.Replicas[0].ID == r.self
	r.do(func(g *group.Group) { // which is not called when the partition was deleted meanwhile
		r.resume()
		conf := g.Conf()
		soleVoter := len(conf.Voters) == 1 && conf.Voters[0] == r.self
		if g.Role().Leader == 0 && (soleVoter || (first && !r.yieldsFirstElection())) {
			_ = g.Campaign()
		}
	})
	e.deliverEarlyVote(r)
}

var errShut = fmt.Errorf("engine is closed: %w", kerr.NotLeaderForPartition)

func (e *Engine) group(id kafkaproto.PartitionID) *replicated {
	p := e.ByID(id)
	if p == nil {
		return nil
	}
	return p.rep.Load()
}

// Get finds a partition by its topic's name; nil when this broker does not lead it. It never returns the
// metadata log, because the name may come from a client.
func (e *Engine) Get(topic string, partition int32) *Partition {
	e.mu.RLock()
	defer e.mu.RUnlock()
	p := e.mu.byTP[kafkaproto.TopicPartition{Topic: topic, Partition: partition}]
	if p == nil || p.isMetadata() || !p.Leadership().Leading {
		return nil
	}
	return p
}

// ByID finds a partition by its topic's id; nil when this broker has no replica of it.
func (e *Engine) ByID(id kafkaproto.PartitionID) *Partition {
	e.mu.RLock()
	defer e.mu.RUnlock()
	return e.mu.byID[id]
}

// All lists the partitions in no particular order.
func (e *Engine) All() []*Partition {
	e.mu.RLock()
	defer e.mu.RUnlock()
	all := make([]*Partition, 0, len(e.mu.byTP))
	for _, p := range e.mu.byTP {
		all = append(all, p)
	}
	if e.sched.manual { // a simulation repeats itself, and maps have no order
		slices.SortFunc(all, func(a, b *Partition) int { return byName(a.tp, b.tp) })
	}
	return all
}

// Push starts the sync of what was appended with AppendOptions.More.
func (e *Engine) Push() { e.store.Push() }

// Disk tells where the partitions lie and how much room there is.
func (e *Engine) Disk() (store.Disk, error) { return e.store.Disk() }

// Delete takes the partitions out of service, fails who waits on them, and gives their files to the
// store to remove, all at once. The caller has the committed delete that names the topic id.
func (e *Engine) Delete(ids ...kafkaproto.PartitionID) error {
	return e.store.DeleteLogs(e.withdraw(ids...)...)
}

// withdraw is Delete but for the files. It gives those partitions that were there.
func (e *Engine) withdraw(ids ...kafkaproto.PartitionID) (gone []kafkaproto.PartitionID) {
	for _, id := range ids {
		e.mu.Lock()
		p := e.mu.byID[id]
		if p != nil {
			delete(e.mu.byID, id)
			delete(e.mu.byTP, p.tp)
		}
		e.mu.Unlock()
		if p == nil {
			continue
		}
		p.shut(kafkaproto.Faultf(kerr.UnknownTopicOrPartition, "partition %s was deleted", p.tp))
		e.tellLeadership(p, Leadership{Leader: noNode, Epoch: p.LeaderEpoch()})
		gone = append(gone, id)
	}
	return gone
}

// Close ends the engine's goroutines and fails every wait; the store is closed by who opened it.
func (e *Engine) Close() {
	e.mu.Lock()
	e.mu.shut = true
	e.mu.Unlock()
	e.admitter.close()
	e.stopWorkers()
	for _, p := range e.All() {
		p.shut(kafkaproto.Faultf(kerr.NotLeaderForPartition, "the broker is shutting down"))
	}
}

// errOffline turns a log's failure into what a client is told: retriable, and never
// UNKNOWN_SERVER_ERROR.
func errOffline(tp kafkaproto.TopicPartition, cause error) error {
	var k *kerr.Error
	if errors.As(cause, &k) {
		return cause
	}
	return fmt.Errorf("partition %s is offline: %w", tp, errors.Join(cause, kerr.KafkaStorageError))
}
