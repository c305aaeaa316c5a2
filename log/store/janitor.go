package store

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/jobs"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/gate"
	"github.com/sluicelog/sluice/log/iolock"
	"github.com/sluicelog/sluice/log/segment"
)

const (
	// tickEvery is how often the janitor looks around.
	tickEvery = time.Second
	// backgroundSync bounds what a relaxed log may lose to a power cut, beside flush.ms.
	backgroundSync = 5 * time.Second
	// epochsAtOnce is how many leader-epoch-checkpoints are written in one go: thousands may be due after an election,
	// and have time.
	epochsAtOnce = 200
)

// janitor does what no caller waits for: sealing rolled segments, retention, removing directories,
// background syncs, watching the free space. One goroutine per store.
type janitor struct {
	s    *Store
	wake chan struct{}
	stop chan struct{}
	done chan struct{}

	checkpoints *checkpointer
	retries     *jobs.Queue

	backlog *sealBacklog
	sealing iolock.Mutex // held by sealReady, before any lock of a log

	mu struct {
		sync.Mutex
		stopped bool
		jobs    []func()
		seals   []sealJob
		epochs  []*Log // whose leader-epoch-checkpoint is to be written
		removes []removeJob
	}

	timer         clock.Timer
	lastSync      time.Time
	lastTails     time.Time
	lastRetention time.Time
	gateWasClosed bool // during the last retention check
}

// sealJob is a segment that was rolled, and the producer state as it was at its end.
type sealJob struct {
	log *Log
	seg *segment.Segment
	sidecar
}

// removeJob is a directory to remove when its time has come.
type removeJob struct {
	bytes int64
	dir   string
	why   gate.Reason
	at    time.Time
}

func newJanitor(s *Store) *janitor {
	return &janitor{
		s: s, wake: make(chan struct{}, 1), stop: make(chan struct{}), done: make(chan struct{}),
		lastSync: s.clock.Now(), lastRetention: s.clock.Now(), backlog: newSealBacklog(s.o.MaxOpenFiles),
		checkpoints: newCheckpointer(s), retries: jobs.NewQueue(s.jobs),
	}
}

func (j *janitor) start() {
	j.timer = j.s.clock.AfterFunc(tickEvery, j.kick)
	go j.run()
}

// close finishes what is queued and ends the goroutine.
func (j *janitor) close() {
	close(j.stop)
	<-j.done
}

func (j *janitor) kick() {
	if j.s.o.knobs.manual {
		return
	}
	select {
	case j.wake <- struct{}{}:
	default:
	}
}

// post runs fn on the janitor's goroutine; on the caller's when that has ended.
func (j *janitor) post(fn func()) {
	if !j.enqueue(fn) {
		fn()
		return
	}
	j.kick()
}

// enqueue adds fn to the next pass without waking the janitor. It reports false if the janitor has ended.
func (j *janitor) enqueue(fn func()) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	if !j.mu.stopped {
		j.mu.jobs = append(j.mu.jobs, fn)
	}
	return !j.mu.stopped
}

// epochs has the log's leader-epoch-checkpoint written in the next passes; once the janitor has ended, by Close.
func (j *janitor) epochs(l *Log) {
	if !l.epochsQueued.CompareAndSwap(false, true) {
		return
	}
	j.mu.Lock()
	j.mu.epochs = append(j.mu.epochs, l)
	j.mu.Unlock()
}

// writeEpochs writes the files whose time has come, some at a time. What is left when the store is closed is written then.
func (j *janitor) writeEpochs() {
	j.mu.Lock()
	n := min(len(j.mu.epochs), epochsAtOnce)
	logs := j.mu.epochs[:n:n]
	if j.mu.epochs = j.mu.epochs[n:]; len(j.mu.epochs) == 0 {
		j.mu.epochs = nil
	}
	j.mu.Unlock()
	for _, l := range logs {
		l.dirMu.Lock()
		if l.Offline() == nil {
			l.writeEpochs()
		}
		l.dirMu.Unlock()
	}
}

// seal takes over a segment that was rolled.
func (j *janitor) seal(l *Log, seg *segment.Segment, sc sidecar) {
	j.backlog.add(l, 1)
	j.mu.Lock()
	j.mu.seals = append(j.mu.seals, sealJob{log: l, seg: seg, sidecar: sc})
	j.mu.Unlock()
	j.kick()
}

// forgetSeals drops the jobs of segments that a truncation reaches.
func (j *janitor) forgetSeals(segs []*segment.Segment) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.mu.seals = slices.DeleteFunc(j.mu.seals, func(job sealJob) bool {
		reached := slices.Contains(segs, job.seg)
		if reached {
			j.backlog.add(job.log, -1)
		}
		return reached
	})
}

func (j *janitor) removeSoon(dir string, why gate.Reason) { j.removeLater(dir, why, 0, 0) }

// removeLater removes a directory of the given size after a delay.
func (j *janitor) removeLater(dir string, why gate.Reason, delay time.Duration, bytes int64) {
	j.mu.Lock()
	j.mu.removes = append(j.mu.removes, removeJob{dir: dir, why: why, at: j.s.clock.Now().Add(delay), bytes: bytes})
	j.mu.Unlock()
	j.kick()
}

func (j *janitor) run() {
	defer close(j.done)
	for {
		select {
		case <-j.wake:
			j.pass()
		case <-j.stop:
			j.timer.Stop()
			j.mu.Lock()
			j.mu.stopped = true
			j.mu.Unlock()
			j.pass()
			return
		}
	}
}

// pass does everything that is due.
func (j *janitor) pass() {
	j.mu.Lock()
	posted := j.mu.jobs
	j.mu.jobs = nil
	j.mu.Unlock()
	for _, fn := range posted {
		fn()
	}
	now := j.s.clock.Now()
	j.removeDirs(now)
	if j.s.Err() != nil {
		return
	}
	j.writeEpochs()
	j.sealReady()
	if now.Sub(j.lastTails).Abs() >= tickEvery/2 {
		j.lastTails = now
		// Write the appends that are buffered in memory. Clients may already have their acknowledgements, so a failure
		// counts as a failed sync. The write-ahead log then stays on disk for the next start.
		sweep := j.s.tails.Sweep
		if j.s.wal.Heavy() { // Writing all buffers at once would undo the spreading of its checkpoints.
			sweep = j.s.tails.Trim
		}
		if err := sweep(); err != nil {
			_ = j.s.fail(fmt.Errorf("write buffered batches: %w", err)) // Err returns it
		}
	}
	j.s.space.refresh(j.s, now)
	j.makeRoom()
	if j.s.space.tight.Load() {
		j.evictAll()
	}
	j.s.ballast.fill(j.s.fs, j.s.o.Dir, j.s.o.Reserve)
	if now.Sub(j.lastSync) >= backgroundSync {
		j.lastSync = now
		j.s.committer.background()
	}
	j.checkpoints.pass()
	j.retries.Retry()
	if open := j.s.o.Gate.Allows(retentionRule) && j.s.nowMs() != 0; now.Sub(j.lastRetention) >= j.s.o.RetentionInterval || open && j.gateWasClosed {
		j.lastRetention = now
		j.s.retain()
		j.gateWasClosed = !open || !j.s.o.Gate.Allows(retentionRule)
	}
	j.timer.Reset(clock.UntilTick(j.s.clock.Now(), tickEvery))
}

// evictAll frees the space of every uploaded segment.
func (j *janitor) evictAll() {
	for _, l := range j.s.Logs() {
		if l.Remote().State != bucket.Tiered {
			continue
		}
		err := l.evict(j.s.nowMs())
		l.report("local_retention", err)
		if err != nil {
			j.s.log.Warn("failed to delete uploaded segments; retrying", "partition", l.tp.String(), "error", err)
		}
	}
}

// sealReady seals the rolled segments in which every marker is committed: until then aborted
// transactions may still be added to their lists.
func (j *janitor) sealReady() {
	j.sealing.Lock()
	defer j.sealing.Unlock()
	j.mu.Lock()
	listed := make(map[*Log]kafkaproto.Offset)
	for _, job := range j.mu.seals {
		listed[job.log] = 0
	}
	j.mu.Unlock()
	for l := range listed { // not under mu: who holds prod may call the janitor, or take long
		listed[l] = l.listedTo()
	}
	j.mu.Lock()
	var ready []sealJob
	rest := j.mu.seals[:0]
	for _, job := range j.mu.seals {
		if listed[job.log] >= job.seg.NextOffset() || job.log.Offline() != nil {
			ready = append(ready, job)
		} else {
			rest = append(rest, job)
		}
	}
	clear(j.mu.seals[len(rest):])
	j.mu.seals = rest
	j.mu.Unlock()
	for _, job := range ready {
		err := job.log.sealSegment(job)
		j.s.jobs.Report(jobs.Job{Name: "segment_sealing", Partition: job.log.tp, Item: segmentName(job.seg.BaseOffset())}, jobFailure(err))
		if err != nil {
			j.s.log.Warn("failed to seal a segment; retrying", "partition", job.log.tp.String(), "error",
				err)
			j.mu.Lock()
			j.mu.seals = append(j.mu.seals, job)
			j.mu.Unlock()
			continue
		}
		j.backlog.add(job.log, -1)
		j.s.cleaner.Sealed(cleanerLog{segmentReader{job.log}})
	}
}

// listedTo is the end of what is committed of which the aborted transactions are on their lists: the high watermark
// shows a moment before that.
func (l *Log) listedTo() kafkaproto.Offset {
	l.prod.Lock()
	defer l.prod.Unlock()
	return l.prod.state.Committed()
}

// sealSegment writes the indexes of a rolled segment and the sidecars of its end.
func (l *Log) sealSegment(job sealJob) error {
	l.dirMu.Lock()
	defer l.dirMu.Unlock()
	if l.Offline() != nil {
		return nil
	}
	if _, err := lastAbortedIn(l, job.seg); err != nil { // an interrupted repair would prevent the seal
		return unlessGone(err)
	}
	if err := job.seg.Seal(); err != nil {
		return unlessGone(err)
	}
	if err := l.flushIndexes(job.seg); err != nil {
		return unlessGone(err)
	}
	if job.state == nil {
		job.sidecar = l.snapshotNow()
	}
	l.writeSidecar(job.sidecar)
	l.writeEpochs()
	return nil
}

// removeDirs removes the directories of deleted logs whose delay is over.
func (j *janitor) removeDirs(now time.Time) {
	j.mu.Lock()
	var due []removeJob
	rest := j.mu.removes[:0]
	for _, r := range j.mu.removes {
		if r.at.After(now) {
			rest = append(rest, r)
		} else {
			due = append(due, r)
		}
	}
	j.mu.removes = rest
	j.mu.Unlock()
	for _, r := range due {
		j.retries.Run(jobs.Job{Name: "directory_removal", Item: r.dir}, func() error {
			err := j.s.o.Gate.Pass(r.dir, r.why, func() error { return j.s.fs.RemoveAll(r.dir) })
			if err != nil {
				j.s.log.Warn("failed to remove the directory of a deleted log; its disk space is not freed; retrying", "dir", r.dir, "error", err)
			}
			return err
		})
	}
}
