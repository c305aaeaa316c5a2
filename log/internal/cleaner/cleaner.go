package cleaner

import (
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/jobs"
	"github.com/sluicelog/sluice/log/internal/pace"
	"github.com/sluicelog/sluice/log/segment"
)

// Cleaner compacts logs whose cleanup.policy has "compact", one after the other, as Kafka's
// LogCleaner does: it reads what was written since the last pass into a map from key to newest
// offset, and then rewrites every closed segment without the records that the map shows to be
// superseded. One goroutine per store.
//
// Offsets, batch boundaries and batch headers stay. Batches without a record left go, as our
// producer sidecars are the authority on sequences (ruling 16) and many clients are stuck on empty
// batches. The last batch in front of the active segment keeps its last record, whatever it is:
// a reader can always advance to the end of the log.
type Cleaner struct {
	env     Env
	wake    chan struct{}
	stop    chan struct{}
	running sync.WaitGroup
	pace    pace.Pacer
	o       atomic.Pointer[Options]
	from    map[kafkaproto.TopicPartition]kafkaproto.Offset // first dirty offset
	retryAt time.Duration                                   // monotonic; see endBackoff

	mu   sync.Mutex
	gone []kafkaproto.TopicPartition // deleted since the last round
}

// New returns a cleaner that is not running.
func New(env Env, o Options) *Cleaner {
	c := &Cleaner{env: env, wake: make(chan struct{}, 1), stop: make(chan struct{})}
	c.pace = pace.Pacer{Clock: env.Clock, Stop: c.stop, Priority: env.Priority}
	c.set(o)
	return c
}

// Start runs the cleaner in the background, if it is enabled.
func (c *Cleaner) Start() {
	if c.o.Load().Enabled {
		c.running.Go(c.run)
	}
}

// Stop abandons the current pass, waits for the goroutine, and removes the forgotten logs from the checkpoint.
func (c *Cleaner) Stop() {
	close(c.stop)
	c.running.Wait()
	if c.env.Err() == nil {
		c.dropGone()
	}
}

// Configure changes the rate within a second, and the other options from the next pass.
func (c *Cleaner) Configure(o Options) {
	c.set(o)
	c.kick() // the old backoff may be long
}

func (c *Cleaner) set(o Options) {
	if o.Backoff <= 0 {
		o.Backoff = 15 * time.Second
	}
	if o.DedupeBytes <= 0 {
		o.DedupeBytes = 128 << 20
	}
	c.o.Store(&o)
	c.pace.Rate.Store(o.BytesPerSec)
}

func (c *Cleaner) run() {
	timer := c.env.Clock.AfterFunc(c.o.Load().Backoff, c.kick)
	defer timer.Stop()
	rolled := c.env.Clock.Now()
	for {
		select {
		case <-c.wake:
		case <-c.stop:
			return
		}
		// Not in every round: each roll starts one, and old timestamps are overdue as soon as they are written.
		if now := c.env.Clock.Now(); now.Sub(rolled).Abs() >= c.o.Load().Backoff {
			rolled = now
			c.rollAged()
		}
		for c.CleanFilthiest() {
		}
		timer.Reset(c.o.Load().Backoff)
	}
}

// rollAged closes the active segments that max.compaction.lag.ms requires to be compacted.
func (c *Cleaner) rollAged() {
	for l := range c.env.Logs {
		if !cleanable(l) || !l.Policy().HasDeadline() {
			continue
		}
		err := l.RollIfAged()
		c.env.Jobs.Report(jobs.Job{Name: "segment_rolling", Partition: l.TP()}, err)
		if err != nil && l.Offline() == nil {
			c.env.Logger.Warn("failed to roll a segment for compaction; retrying", "partition", l.TP().String(), "error", err)
		}
	}
}

// Sealed starts a round at once if a log that has a new sealed segment should not wait for the backoff.
func (c *Cleaner) Sealed(l Log) {
	if p := l.Policy(); p.Urgent || p.Compact && p.HasDeadline() {
		c.kick()
	}
}

func cleanable(l Log) bool {
	cfg := l.Policy()
	return cfg.Compact && l.Offline() == nil && !l.State().Failed && !cfg.Pinned
}

func (c *Cleaner) kick() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// Job is one log to clean.
type Job struct {
	log      Log
	policy   Policy            // under which the job was chosen
	from, to kafkaproto.Offset // dirty, and may be cleaned
	Ratio    float64           // dirty share of what may be cleaned
	Overdue  bool              // max.compaction.lag.ms has passed
	urgent   bool
}

// before orders jobs. Urgent ones are first, because a larger log may fail for lack of space in every round.
func (j *Job) before(o *Job) bool {
	switch {
	case j.urgent != o.urgent:
		return j.urgent
	case j.Overdue != o.Overdue:
		return j.Overdue
	}
	return j.Ratio > o.Ratio
}

// CleanFilthiest cleans the log with the largest dirty share, if one is due.
func (c *Cleaner) CleanFilthiest() bool {
	if c.env.Err() != nil {
		return false
	}
	if c.from == nil {
		c.from = readCleanerCheckpoint(c.env)
	}
	c.dropGone()
	var best *Job
	for l := range c.env.Logs {
		c.endBackoff(l)
		j, due := c.Look(l)
		if due && (best == nil || j.before(best)) {
			best = &j
		}
	}
	if best == nil {
		best = c.expiredJob()
	}
	if best == nil {
		c.settle()
		return false
	}
	select {
	case <-c.stop:
		return false
	default:
	}
	state := best.log.State()
	verified, checkpoint := state.trusted(), c.from[best.log.TP()]
	if checkpoint > best.log.EndOffset() { // it belongs to a log that is gone
		checkpoint = 0
	}
	end, err := c.clean(*best)
	if err != nil {
		return c.failed(best.log, err)
	}
	c.env.Jobs.Report(compactionOf(best.log), nil)
	if best.from == best.to && verified {
		return true
	}
	if !verified {
		state.resumeTo = checkpoint
	}
	c.from[best.log.TP()] = end
	c.writeCheckpoint()
	return true
}

// Forget drops what is known of a deleted log, so that a new one of its name begins at its start.
func (c *Cleaner) Forget(tp kafkaproto.TopicPartition) {
	c.mu.Lock()
	c.gone = append(c.gone, tp)
	c.mu.Unlock()
}

func (c *Cleaner) dropGone() {
	c.mu.Lock()
	gone := c.gone
	c.gone = nil
	c.mu.Unlock()
	if c.from == nil && len(gone) > 0 {
		c.from = readCleanerCheckpoint(c.env)
	}
	known := len(c.from)
	for _, tp := range gone {
		delete(c.from, tp)
	}
	if len(c.from) != known {
		c.writeCheckpoint()
	}
}

// Look says what of a log may be cleaned, and whether it is due (min.cleanable.dirty.ratio,
// max.compaction.lag.ms).
func (c *Cleaner) Look(l Log) (Job, bool) {
	cfg := l.Policy()
	if !cleanable(l) {
		return Job{}, false
	}
	now := c.env.NowMs()
	j := Job{log: l, policy: cfg, from: max(c.from[l.TP()], l.StartOffset()), urgent: cfg.Urgent}
	if j.from > l.EndOffset() {
		j.from = l.StartOffset() // the checkpoint belongs to a log that is gone
	}
	var clean, dirty int64
	limit := l.StableEnd()
	segs := l.SegmentList()
	written := sync.OnceValue(l.WriteTimes)
	j.to = j.from
	for i, seg := range segs[:len(segs)-1] {
		next := segs[i+1].BaseOffset()
		if next > limit || !seg.Sealed() || c.tooYoung(l, seg, written, next <= j.from, now) {
			break
		}
		if next <= j.from {
			clean += seg.Size()
			continue
		}
		dirty += seg.Size()
		// A timestamp in the future hides the age of a record.
		if first, ok := seg.FirstTimestamp(); ok && cfg.HasDeadline() &&
			(first < now-cfg.MaxCompactionLag.Milliseconds() || first > now) {
			j.Overdue = true
		}
		j.to = next
	}
	if dirty == 0 {
		return j, false
	}
	j.Ratio = float64(dirty) / float64(clean+dirty)
	return j, j.Overdue || j.Ratio > cfg.MinCleanableRatio || j.from < l.State().resumeTo
}

// clean runs one pass and gives the first offset that it left dirty.
func (c *Cleaner) clean(j Job) (kafkaproto.Offset, error) {
	if err := j.log.Admit(0, 0); err != nil { // before the keys are read in vain
		return 0, err
	}
	begun := c.env.Clock.Now()
	j.log.State().PassEnd = j.to
	p, err := newPass(c, j)
	if err != nil {
		return 0, err
	}
	if err := p.fillMap(); err != nil {
		return 0, fmt.Errorf("read keys: %w", err)
	}
	if err := j.log.PrepareSwaps(); err != nil {
		return 0, err
	}
	for _, group := range p.groups() {
		if err := p.cleanGroup(group); err != nil {
			return 0, fmt.Errorf("clean segments from %d on: %w", group[0].BaseOffset(), err)
		}
	}
	p.warnUnread()
	j.log.State().future.Sweep()
	j.log.State().passedMs, j.log.State().verified = p.nowMs, p.generation
	c.env.Logger.Info("cleaned log", "partition", j.log.TP().String(), "from", int64(j.from), "to",
		int64(p.end),
		"keys", p.keys.n, "map", len(p.keys.slots)*SlotBytes, "before", p.before, "after", p.after, "took",
		c.env.Clock.Now().Sub(begun).String(), "reason", "cleanup.policy includes compact")
	return p.end, nil
}

// groups splits the closed segments into runs that become one segment each, as Kafka's
// groupSegmentsBySize: within segment.bytes, segment.index.bytes and 31 bits of offsets.
func (p *pass) groups() [][]*segment.Segment {
	cfg := p.log.Policy()
	var out [][]*segment.Segment
	var run []*segment.Segment
	var size, index int64
	for _, seg := range p.segs {
		fits := len(run) > 0 && size+seg.Size() <= int64(cfg.SegmentBytes) &&
			index+seg.IndexSize() <= int64(cfg.IndexBytes) &&
			seg.NextOffset()-run[0].BaseOffset() <= math.MaxInt32
		if !fits && len(run) > 0 {
			out, run, size, index = append(out, run), nil, 0, 0
		}
		run, size, index = append(run, seg), size+seg.Size(), index+seg.IndexSize()
	}
	if len(run) > 0 {
		out = append(out, run)
	}
	return out
}
