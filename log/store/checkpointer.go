package store

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/jobs"
	"github.com/sluicelog/sluice/kafkaproto/memory"
	"github.com/sluicelog/sluice/log/segment"
)

const (
	// maxFinishTime is how long one pass may sync checkpoints. The janitor has other work, and so has the disk.
	maxFinishTime = 400 * time.Millisecond
	// checkpointRetry is the pause after a log's checkpoint has failed.
	checkpointRetry = 30 * time.Second
	// catalogsAtOnce is how many catalogs one pass writes. All are due after an upgrade.
	catalogsAtOnce = 100
	// minPassGap keeps the policy's limits at one pass per second, although rolls and deletions also wake the janitor.
	// It is below tickEvery, because a tick that follows a late one comes early, and must not be skipped.
	minPassGap = tickEvery * 9 / 10
	// idleShare: the disk is idle if a second appends less than one in this many bytes of the budget, by default 1 MiB.
	// Few commits then wait behind a checkpoint's syncs.
	idleShare = 128
	// headersShare: headers are cached whenever one in this many bytes of the budget has been appended. Each write costs a
	// sync, so it is not done in every pass, and three quarters of the budget remain for the batches without cached headers.
	headersShare = 4
)

// checkpointer bounds what the next start must read, and the heap of the indexes. It runs on the janitor's goroutine.
// A checkpoint begins in one pass and is finished in a later one, when the kernel has written its files.
type checkpointer struct {
	s       *Store
	policy  checkpointPolicy
	headers *headerCache
	waiting []*logCheckpoint
	retryAt map[*Log]time.Duration // on the monotonic clock
	warning rateLimit

	passedAt, surveyedAt time.Duration
	appended             int64 // of the store, at the last pass
	cachedAt             int64 // appended at the last write of headers
	chose                bool  // the last pass had work
}

func newCheckpointer(s *Store) *checkpointer {
	policy := checkpointPolicy{bytes: cmp.Or(s.o.CheckpointBytes, defaultCheckpointBytes), heapBytes: memory.IndexBytes()}
	return &checkpointer{
		s:          s,
		policy:     policy,
		headers:    newHeaderCache(s, min(policy.bytes/2, 2*policy.heapBytes)), // a start holds two files in memory
		retryAt:    make(map[*Log]time.Duration),
		passedAt:   s.clock.Steady(),
		surveyedAt: s.clock.Steady(),
		chose:      true,
	}
}

// pass does the work of one tick. An idle store looks at its logs less often.
func (c *checkpointer) pass() {
	now := c.s.clock.Steady()
	if now-c.passedAt < minPassGap {
		return
	}
	c.passedAt = now
	load := c.load()
	c.finishWaiting()

	survey := now-c.surveyedAt >= backgroundSync
	if survey {
		c.surveyedAt = now
		maps.DeleteFunc(c.retryAt, func(_ *Log, at time.Duration) bool { return at <= now })
		c.writeCatalogs()
	}
	if survey || c.chose || load != diskIdle {
		c.begin(load)
	}
}

func (c *checkpointer) load() diskLoad {
	before := c.appended
	c.appended = c.s.wal.appended.Load()
	switch {
	case c.appended-before < c.policy.bytes/idleShare:
		return diskIdle
	case c.s.committer.Read().Narrow:
		return diskSaturated
	}
	return diskBusy
}

// begin stages the checkpoints that the policy asks for.
func (c *checkpointer) begin(load diskLoad) {
	staged := make(map[*Log]bool, len(c.waiting))
	for _, w := range c.waiting {
		staged[w.log] = true
	}

	var backlogs []logBacklog
	for _, l := range c.s.Logs() {
		if _, failed := c.retryAt[l]; failed || staged[l] {
			continue
		}
		if b := backlogOf(l); b.bytes > 0 {
			backlogs = append(backlogs, b)
		}
	}

	c.headers.discount(backlogs)
	c.cacheHeaders(backlogs)
	if c.s.admit(savesTime, c.unwrittenBytes()+logFilesBytes) != nil {
		load = diskReserved
	}

	checkpoint, free := c.policy.choose(backlogs, load, len(c.waiting))
	c.chose = len(checkpoint)+len(c.waiting) > 0
	for _, l := range checkpoint {
		if !c.fits(backlogOf(l)) {
			continue
		}
		begun, err := beginCheckpoint(l)
		if begun != nil {
			c.waiting = append(c.waiting, begun)
		}
		c.report(l, "begin", err)
	}
	for _, l := range free {
		c.report(l, "indexes", freeIndexes(l))
	}
}

// unwrittenBytes estimates the disk space that the waiting checkpoints have yet to take.
func (c *checkpointer) unwrittenBytes() (n int64) {
	for _, w := range c.waiting {
		n += w.producers.diskBytes()
	}
	return n
}

// fits reports whether the disk has space for one more checkpoint.
func (c *checkpointer) fits(b logBacklog) bool {
	if b.log == nil { // it has gone offline since it was chosen
		return false
	}

	purpose := savesTime
	if c.policy.overdue(b.bytes) {
		purpose = keepsLimit
	}
	n := logFilesBytes + b.heapBytes + int64(b.producers)*producerStateBytes
	return b.log.admit(purpose, c.unwrittenBytes()+n) == nil
}

// cacheHeaders writes the recent headers if checkpoints alone would cost too much. A low disk keeps none.
func (c *checkpointer) cacheHeaders(backlogs []logBacklog) {
	var err error
	switch {
	case c.s.space.tight.Load():
		for _, b := range backlogs {
			segment.TakeHeaders(b.seg) // nothing else frees them before the log's checkpoint
		}
		err = c.headers.clear()
	case c.appended-c.cachedAt >= c.policy.bytes/headersShare && c.policy.needsHeaders(backlogs):
		c.cachedAt = c.appended
		if err = c.s.admit(savesTime, totalHeap(backlogs)); err == nil {
			err = c.headers.write(backlogs)
			c.s.jobs.Report(jobs.Job{Name: "checkpointing"}, jobFailure(err))
		}
	}
	if err != nil && c.warning.allow(c.s.clock.Now(), warnEvery) {
		c.s.log.Warn("failed to update the cache of batch headers; recovery after a crash may take longer; check the disk", "error", err)
	}
}

// finishWaiting finishes the checkpoints whose records are synced, in turns with the commits.
func (c *checkpointer) finishWaiting() {
	began := c.s.clock.Steady()
	c.waiting = slices.DeleteFunc(c.waiting, func(w *logCheckpoint) bool {
		if w.void() {
			return true
		}
		late := c.s.clock.Steady()-began > maxFinishTime && !c.policy.overdue(w.bytes)
		if late || w.log.SyncedOffset() < w.covers {
			return false
		}
		c.s.priority.Do(func() { c.report(w.log, "finish", w.finish()) })
		return true
	})
}

func (c *checkpointer) writeCatalogs() {
	written := 0
	for _, l := range c.s.Logs() {
		if _, failed := c.retryAt[l]; failed || !segment.CatalogDue(l.list.Local()) {
			continue
		}
		c.report(l, "catalog", writeCatalog(l))
		written++
		if written == catalogsAtOnce {
			return
		}
	}
}

func (c *checkpointer) report(l *Log, step string, err error) {
	c.s.jobs.Report(jobs.Job{Name: "checkpointing", Partition: l.tp, Item: step}, jobFailure(err))
	if unlessGone(err) == nil {
		return
	}
	c.retryAt[l] = c.s.clock.Steady() + checkpointRetry
	if c.warning.allow(c.s.clock.Now(), warnEvery) {
		c.s.log.Warn("failed to checkpoint a log; recovery after a crash may take longer; check the disk",
			"partition", l.tp.String(), "failing", len(c.retryAt), "error", err)
	}
}
