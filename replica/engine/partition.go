package engine

import (
	"errors"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/producer"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/replica/group"
)

// Partition is one partition of which this broker has a replica.
type Partition struct {
	id   kafkaproto.PartitionID
	tp   kafkaproto.TopicPartition
	log  *store.Log
	self []kafkaproto.NodeID // this broker: who is in sync in the solo form
	// managed: see Spec.
	managed bool
	// clustered: the broker has peers, so the partition may be replicated now or later.
	clustered bool

	rep  atomic.Pointer[replicated] // nil in the solo form
	form sync.RWMutex               // held by appends in the solo form, so that it can be left

	hw        atomic.Int64
	written   atomic.Int64             // bytes appended here
	read      atomic.Int64             // bytes given to readers
	minInSync atomic.Int32             // min.insync.replicas
	spread    atomic.Uint64            // up to which index enough replicas have everything (countSpread)
	cuts      atomic.Uint64            // how often a tail was cut off; it moves with mu held
	replica   atomic.Uint64            // the id of the replica here; 0: not known, in the solo form
	gone      atomic.Pointer[error]    // why it is out of service for good; set with mu held
	shared    atomic.Bool              // without a group, as the log was damaged when it was opened: others may lead
	admitted  atomic.Pointer[admitted] // nil unless it has had a Turn lately
	use       logUse                   // belongs to the admitter's tick
	news      news
	postponed *postponed // shared by all partitions

	mu struct {
		sync.Mutex
		waits     []commitWait      // ascending by end
		few       []commitWait      // committed, and on fewer replicas than min.insync.replicas asks for
		notified  kafkaproto.Offset // the synced offset at the last endSyncWaits
		watchers  []*Watcher
		cutAt     []kafkaproto.Offset // of the last cuts
		droppedAt uint64              // the value of cuts after the last one whose records other replicas may commit
	}
}

func newPartition(l *store.Log, self kafkaproto.NodeID) *Partition {
	return &Partition{id: l.ID(), tp: l.TP(), log: l, self: []kafkaproto.NodeID{self}, use: logUse{end: l.EndOffset()}}
}

// ID is the partition's identity.
func (p *Partition) ID() kafkaproto.PartitionID { return p.id }

// TP is the partition's name.
func (p *Partition) TP() kafkaproto.TopicPartition { return p.tp }

// Leadership is who leads the partition.
func (p *Partition) Leadership() Leadership {
	if r := p.rep.Load(); r != nil {
		return *r.lead.Load()
	}
	if p.shared.Load() {
		return Leadership{Leader: noNode}
	}
	return Leadership{Leader: p.self[0], Epoch: p.log.Term(), Leading: true, Ready: true, InSync: p.self}
}

// Serving reports whether this broker is the ready leader of the partition, and its log is online.
func (p *Partition) Serving() bool { return p.Leadership().Ready && p.Offline() == nil }

// isReplica tells whether the replica here is the one with this id, where both are known.
func (p *Partition) isReplica(id uint64) bool {
	was := p.replica.Load()
	if was == 0 && id > 0 {
		p.replica.Store(id)
	}
	return was == 0 || id == 0 || was == id
}

// Alone tells whether the partition is in its solo form.
func (p *Partition) Alone() bool { return p.rep.Load() == nil }

// Relaxed tells whether a power cut may take what was acknowledged. With several replicas it may not (ruling 13).
func (p *Partition) Relaxed() bool { return p.Alone() && !p.log.Config().Strict }

// LeaderEpoch is the term in which this broker leads, or follows.
func (p *Partition) LeaderEpoch() kafkaproto.LeaderEpoch { return p.Leadership().Epoch }

// HighWatermark is the first offset that readers may not see yet.
func (p *Partition) HighWatermark() kafkaproto.Offset { return kafkaproto.Offset(p.hw.Load()) }

// LastStable is the first offset that read_committed readers may not see yet (row 24).
func (p *Partition) LastStable() kafkaproto.Offset { return p.log.LastStable(p.HighWatermark()) }

// LogStart is the first offset kept.
func (p *Partition) LogStart() kafkaproto.Offset { return p.log.StartOffset() }

// LogEnd is the offset of the next record to be appended.
func (p *Partition) LogEnd() kafkaproto.Offset { return p.log.EndOffset() }

// Size is the bytes of the partition's segments.
func (p *Partition) Size() int64 { return p.log.Size() }

// Traffic is how many bytes were appended as a leader, and given to readers, since the partition was opened.
func (p *Partition) Traffic() (written, read int64) { return p.written.Load(), p.read.Load() }

// Log gives the log below, for inspection by admin surfaces.
func (p *Partition) Log() *store.Log { return p.log }

// SetConfig applies a changed topic configuration.
func (p *Partition) SetConfig(c store.Config) {
	p.log.SetConfig(c)
	if p.rep.Load() != nil {
		return
	}
	p.advance() // strict to relaxed makes written records visible at once
}

// SetMinInSync applies a changed min.insync.replicas.
func (p *Partition) SetMinInSync(n int32) {
	if r := p.rep.Load(); p.minInSync.Swap(n) != n && r != nil {
		r.do(func(*group.Group) {}) // who waits is looked at again
	}
}

// Offline says why the partition does not serve: nil when it does.
func (p *Partition) Offline() error {
	if gone := p.gone.Load(); gone != nil {
		return *gone
	}
	if err := p.log.Offline(); err != nil {
		return errOffline(p.tp, err)
	}
	return nil
}

// AppendOptions says how a batch is appended.
type AppendOptions struct {
	NowMs int64 // broker time, milliseconds since 1970
	// Epoch, when above 0, has the append refused unless this broker leads in that term: who has worked
	// out a batch from what the log holds knows then that nothing has come between. Groups only.
	Epoch kafkaproto.LeaderEpoch
	// All: the answer waits for WhenAppended (acks=all), which waits for min.insync.replicas then; too few
	// replicas in sync are a reason to refuse.
	All bool
	// Majority is All with min.insync.replicas taken as 1 (acks=1).
	Majority bool
	// Producer is what the producer state must know of the request beside the batch.
	Producer producer.CheckOptions
	// More tells that other partitions are written to at once, and that Engine.Push follows: one sync is enough
	// for all of them. Only the solo form waits for it.
	More bool
	// Synced: the batch is on disk before it is committed, in a relaxed partition too.
	Synced bool
	// Memory is what the batch lies in, when followers may be sent it from there after Append has returned;
	// nil: they get it from the log.
	Memory group.Memory
	// Controller marks a batch of the active controller. The metadata log rejects all others.
	Controller bool
	// Acknowledged means that a client takes the batch for stored before its commit, so a shutdown waits for that.
	Acknowledged bool
}

// AppendResult is what an append came to.
type AppendResult struct {
	BaseOffset kafkaproto.Offset // of the original batch when Duplicate
	End        kafkaproto.Offset // for a duplicate the original's end
	AppendTime int64             // of the original when Duplicate, else -1
	LogStart   kafkaproto.Offset
	Duplicate  bool
	at         mark
	observer   syncObserver
}

// mark is when something was appended, for who asks late what has become of it.
type mark struct {
	cuts  uint64 // how often the log had been cut off before
	index uint64 // of an entry at or behind the batch; 0: it is enough that the batch is committed
	// majority is AppendOptions.Majority.
	majority bool
}

// Append writes one admitted batch at the log end, patching its base offset and leader epoch in
// place. When it returns the batch is written; it is visible and durable when WhenAppended says
// so. Errors carry Kafka codes; after an error nothing of the batch is in the log.
func (p *Partition) Append(b batch.Batch, o AppendOptions) (AppendResult, error) {
	if err := p.Offline(); err != nil {
		return AppendResult{}, err
	}
	if err := p.admit(b, &o); err != nil {
		return AppendResult{}, err
	}
	if r := p.rep.Load(); r != nil && (o.All || o.Majority) {
		if err := r.enoughToAppend(o.All); err != nil { // before anything is written (ruling 14)
			return AppendResult{}, err
		}
	}
	a, at, err := p.append(b, o)
	if err != nil {
		return AppendResult{}, errOffline(p.tp, err)
	}
	if !a.Duplicate {
		p.written.Add(int64(len(b)))
	}
	return AppendResult{
		BaseOffset: a.BaseOffset, End: a.End, AppendTime: a.AppendTime,
		LogStart: p.log.StartOffset(), Duplicate: a.Duplicate, at: at,
	}, nil
}

func (p *Partition) append(b batch.Batch, o AppendOptions) (a store.Appended, at mark, err error) {
	if r := p.rep.Load(); r != nil {
		if a, at, err := r.append(b, o); !errors.Is(err, errSolo) {
			return a, at, err
		}
	}
	p.form.RLock()
	if p.rep.Load() != nil {
		p.form.RUnlock()
		return p.append(b, o)
	}
	at.cuts = p.cuts.Load()
	a, err = p.log.Append(b, store.AppendOptions{NowMs: o.NowMs, Producer: o.Producer, More: o.More, Synced: o.Synced})
	p.form.RUnlock()
	if err == nil && !a.Duplicate {
		p.advance() // relaxed: what is written is visible
	}
	return a, at, err
}

// CheckProducer tells what the producer state has against a batch that is to be appended, and changes nothing.
func (p *Partition) CheckProducer(b producer.Batch, o producer.CheckOptions) error {
	return p.log.CheckProducer(b, o)
}

// BeginVerification notes that the coordinator is being asked whether the partition is part of the batch's
// transaction. The guard goes into the CheckOptions of the append; 0: no question is needed.
func (p *Partition) BeginVerification(b producer.Batch, bumps bool, nowMs int64) producer.Guard {
	return p.log.BeginVerification(b, bumps, nowMs)
}

// Producers lists the producers that the partition knows, by id.
func (p *Partition) Producers() []producer.Info { return p.log.Producers() }

// observe is called by the log when something about it moved.
func (p *Partition) observe(ev store.Event) {
	switch ev.Kind {
	case store.Failed:
		p.fail(errOffline(p.tp, ev.Err))
	case store.StartMoved:
		p.wake()
	default:
		p.advance()
		p.noteDurable()
	}
}

// advance moves the high watermark to what the durability mode allows and wakes who waits (E1).
func (p *Partition) advance() {
	bound := p.log.HighWatermarkBound()
	if bound <= p.HighWatermark() {
		return
	}
	// The log goes first: when the new high watermark shows, the transactions that end below it are
	// closed and on the aborted list.
	p.log.Commit(bound)
	for {
		hw := p.hw.Load()
		if int64(bound) <= hw {
			return
		}
		if p.hw.CompareAndSwap(hw, int64(bound)) {
			break
		}
	}
	if p.postponed.active() {
		p.postponed.add(p, p.takeDue(bound, nil))
		return
	}
	var few [8]commitWait
	for _, w := range p.takeDue(bound, few[:0]) {
		w.fn(nil)
	}
	p.wake()
}

// shut takes the partition out of service for good.
func (p *Partition) shut(err error) {
	p.mu.Lock()
	p.gone.CompareAndSwap(nil, &err)
	p.mu.Unlock()
	if r := p.rep.Load(); r != nil {
		r.end(err)
	}
	p.fail(err)
}

// Roll begins a new segment, so that what lies below can be removed.
func (p *Partition) Roll() error {
	if err := p.Offline(); err != nil {
		return err
	}
	return p.log.Roll()
}

// DeleteRecords moves the log start to off, -1 standing for the high watermark, and returns it
// (row 46). It is durable before it returns.
func (p *Partition) DeleteRecords(off kafkaproto.Offset) (kafkaproto.Offset, error) {
	if err := p.Offline(); err != nil {
		return -1, err
	}
	ready, hw := p.Leadership().Ready, p.HighWatermark()
	if !ready && (off == -1 || off > hw) { // others may have shown more; what is below goes, as it may make room
		return -1, kafkaproto.Faultf(kerr.NotLeaderForPartition, "the high watermark of %s is not known here yet", p.tp)
	}
	if off == -1 {
		off = hw
	}
	if off < 0 || off > hw {
		return -1, kafkaproto.Faultf(kerr.OffsetOutOfRange,
			"cannot delete records of %s up to offset %d: its high watermark is %d", p.tp, off, hw)
	}
	var err error
	if r := p.rep.Load(); r != nil {
		err = r.deleteRecords(off)
	} else {
		err = p.log.DeleteRecords(off)
	}
	if err != nil {
		return -1, errOffline(p.tp, err)
	}
	return p.log.StartOffset(), nil
}
