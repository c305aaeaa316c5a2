package tiering

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/remote"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/replica/engine"
)

const (
	maxObjectBytes = 256 << 20
	maxMergeSpan   = 24 * time.Hour
	// maxBacklogAge bounds the reuse of a measured backlog, which costs reads of the disk.
	maxBacklogAge = 10 * time.Second
)

// partition drives the machine of a partition that this broker leads, and is its backend.
type partition struct {
	s      *Service
	engine *engine.Partition

	// running is held while the machine is used. It is only ever tried, so nothing waits for a request.
	running sync.Mutex
	m       *machine // nil until the leader is ready
	backlog measuredBacklog
	// inspector is empty unless the partition has lost a manifest or an object.
	inspector remote.Inspector

	// wantsSurvey is set when the watched object is missing.
	wantsSurvey atomic.Bool

	// Service.mu guards the rest.
	queued  [2]bool
	cancel  context.CancelFunc // of the running step
	jobTerm uint64             // of m
	report  report
	// foundBad are the objects and manifests that sluice remote verify or a follower has found bad.
	foundBad []bucket.Name
	peers    map[kafkaproto.NodeID]*peer
	watched  watchedObject
}

// measuredBacklog is a backlog, with what it depends on.
type measuredBacklog struct {
	store.Backlog
	at       time.Duration
	pointer  bucket.Pointer
	size     int64
	segments int
}

func (p *partition) key() bucket.Partition {
	id := p.engine.ID()
	return bucket.Partition{Topic: id.Topic, Index: id.Partition}
}

// over reports whether the machine's term has ended. Until then the machine stays, also without work, because a second
// one could reuse its names (T1). The caller holds Service.mu.
func (p *partition) over() bool {
	lead := p.engine.Leadership()
	return p.cancel == nil && (p.engine.Offline() != nil || !lead.Leading && uint64(lead.Epoch) != p.jobTerm)
}

// leads reports whether the machine's term is running.
func (p *partition) leads() bool {
	lead := p.engine.Leadership()
	return lead.Leading && lead.Ready && uint64(lead.Epoch) == p.m.term && p.engine.Offline() == nil
}

// plan returns the next step. The caller holds running.
func (p *partition) plan() (step, facts) {
	lead := p.engine.Leadership()
	if !lead.Ready {
		return stepNone, facts{}
	}
	f := p.observe()
	if term := uint64(lead.Epoch); p.m == nil || p.m.term != term {
		p.m = newMachine(term, &f, p.s.jitter())
	}
	if !p.leads() {
		return stepNone, f
	}
	reported := append(p.unverified(), p.s.o.Confirmer.marked(p.engine.Log())...)
	if p.s.anyBad.Load() {
		for _, o := range p.s.o.Reader.BadObjects(p.key()) {
			reported = append(reported, o.Name)
		}
	}
	if p.m.setReported(reported, &f); !p.m.head.unreadable && len(p.m.inventory.bad) == 0 {
		p.inspector = remote.Inspector{Store: p.s.requests, Partition: p.key()}
	}
	if p.wantsSurvey.Swap(false) {
		p.m.inventory.surveyAt = f.now
	}
	next := p.m.next(&f)
	p.engine.Log().DoubtRemote(p.m.doubts(&f))
	p.s.mu.Lock()
	defer p.s.mu.Unlock()
	p.jobTerm, p.report = p.m.term, p.m.report(&f)
	return next, f
}

func (p *partition) facts() (facts, bool) { return p.observe(), p.leads() }

func (p *partition) pinned() bool { return p.s.o.Pinned != nil && p.s.o.Pinned(p.engine.ID().Topic) }

func (p *partition) observe() facts {
	o, l := &p.s.o, p.engine.Log()
	c, broker := l.Config(), o.Config()
	f := facts{
		settings: settings{
			enabled: c.Tiering.Enabled, paused: c.Tiering.CopyDisabled, deleteOnDisable: c.Tiering.DeleteOnDisable, compact: c.Compact,
			objectBytes: min(int64(c.SegmentBytes), maxObjectBytes), mergeSpan: min(c.SegmentAge, maxMergeSpan),
			maxCompactionLag: c.MaxCompactionLag, interval: broker.UploadInterval, deleteDelay: broker.DeleteDelay,
		},
		tp: l.TP(), now: o.Clock.Steady(), nowMs: clock.Stamp(o.Clock), owned: o.Owned(), level: o.Level(),
		committed: l.Remote(), epochAt: l.EpochOf, localBytes: l.Size(), gate: l.Gate(),
	}
	// A deletion raises both starts. In this order it cannot look as if retained records had left the disk.
	f.localStart, f.logStart = l.LocalStart(), l.StartOffset()
	f.highWatermark, f.logEnd = l.HighWatermark(), l.EndOffset()
	f.decided = f.highWatermark
	f.pinned = p.pinned()
	if o.KeepFrom != nil && !f.compact {
		f.held = max(f.logStart-o.KeepFrom(p.engine.ID()), 0)
	}
	if o.Aged != nil && p.m != nil && p.m.inventory.catchUp.wanted {
		f.aged = o.Aged(p.engine.ID())
	}
	if f.active() && f.highWatermark > max(f.committed.End, f.logStart) {
		b := p.measure(&f)
		f.decided, f.pendingBytes = min(f.highWatermark, l.FirstUndecided()), b.ReadyBytes
		f.undecidedBytes = b.Bytes - b.ReadyBytes
		f.evictionWaits = b.RetentionWaits || b.LowDisk && !f.compact && b.segments > 1
		f.cleanerWaits = b.CompactionOverdue || b.CompactionWaits && b.LowDisk
	}
	return f
}

// measure returns the backlog. It reads the log again only if the result may call for an upload.
func (p *partition) measure(f *facts) *measuredBacklog {
	b, l := &p.backlog, p.engine.Log()
	mayBeFull := f.localBytes != b.size && b.Bytes+f.localBytes-b.size >= f.objectBytes || b.Bytes >= f.objectBytes && b.ReadyBytes < b.Bytes
	if b.pointer == f.committed && b.segments == l.Segments() && !mayBeFull && f.now-b.at < min(f.interval/4, maxBacklogAge) {
		return b
	}
	backlog, _ := l.Backlog() // the upload reports a log that cannot be read
	*b = measuredBacklog{Backlog: backlog, at: f.now, pointer: f.committed, size: f.localBytes, segments: l.Segments()}
	return b
}

// run performs a step. The caller holds running.
func (p *partition) run(ctx context.Context, next step, f *facts) {
	s := p.s
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s.mu.Lock()
	p.cancel = cancel
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		p.cancel = nil
	}()
	if !p.leads() { // Track had nothing to cancel
		return
	}
	if next == stepSurvey { // they may have been put back
		p.inspector.ForgetCorrupt()
	}
	before, failing := p.m.head.Manifest, p.m.retryOf(next) != nil
	failures, err := job{p.m, p}.perform(ctx, next, f, s.jitter())
	log := s.o.Logger.With("partition", p.engine.TP().String())
	switch {
	case ctx.Err() != nil || errors.Is(err, errDeposed) || errors.Is(err, kerr.NotLeaderForPartition):
	case err != nil && failures&(failures-1) == 0: // ever more rarely
		log.Warn("a change in object storage failed; local records are kept, and the leader retries", "attempts", failures, "error", err)
	case err != nil:
	case p.m.stopped != "":
		log.Error("uploads have stopped, because the bucket does not match the log; see `sluice docs backup-and-migration/tiering`", "error", p.m.stopped)
	case next == stepStale:
		log.Warn("compaction can no longer wait for uploads; the backup is stale until it is renewed")
	case failing:
		log.Info("a change in object storage succeeded after failures", "step", next.String())
	}
	if p.m.head.Manifest != before {
		s.count(next)
	}
}

func (s *Service) count(done step) {
	switch done {
	case stepMerge:
		s.merges.Add(1)
	case stepRenew:
		s.renewals.Add(1)
	case stepRepair, stepSalvage, stepRebuild:
		s.repairs.Add(1)
	}
}
