package indexer

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/jobs"
	"github.com/sluicelog/sluice/kafkaproto/memory"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/selector"
	"github.com/sluicelog/sluice/log/vfs"
)

const (
	// keysEvery is how often the tables of active segments are brought up to the high watermark.
	keysEvery = 200 * time.Millisecond
	// keysStep is how many bytes are added in one go, so that lookups need not wait.
	keysStep = 4 << 20
	// keysBehind is how far a table may be behind and still be brought up at once, when what it lacks was there
	// before the broker started, or before the index was asked for.
	keysBehind = 16 << 20
	// keysPart is Options.Part.
	keysPart = 64 << 20
)

// Indexer makes the key indexes of the logs whose configuration asks for them (Config.Keys): in memory for
// active segments, which it follows, as files for sealed ones, the newest first. One goroutine per store; it
// sleeps while no log asks. Appends leave it the hashes of what they write (notedKeys), and never wait for it.
type Indexer struct {
	env     Env
	o       Options
	wake    chan struct{}
	stop    chan struct{}
	running sync.WaitGroup
	retries *jobs.Queue // run by the goroutine

	mu struct {
		sync.Mutex
		logs []*Log // that ask for indexes, or may have files left
	}

	// What follows is the goroutine's.
	timer   clock.Timer
	build   *keyBuild // the file that is being made
	freeAt  time.Time // when what was read is paid for
	failed  map[*segment.Segment]time.Time
	awaited awaitedSchemas

	memory, missing atomic.Int64 // see Usage
	noted           atomic.Int64 // bytes that appends have left for the indexer
	// frozen is set while the tables exceed their memory and the disk has no space for a roll. The tables of unsealed
	// segments then do not grow, and lookups scan what they lack.
	frozen atomic.Bool
}

// New returns an indexer that is not running.
func New(env Env, o Options) *Indexer {
	k := &Indexer{env: env, o: o, wake: make(chan struct{}, 1), stop: make(chan struct{}),
		failed: make(map[*segment.Segment]time.Time), awaited: make(awaitedSchemas)}
	if env.Schemas == nil {
		k.env.Schemas = func(string) selector.Schemas { return nil }
	}
	k.retries = jobs.NewQueue(cmp.Or(env.Jobs, jobs.NewTracker(env.Clock)))
	if env.Admit == nil {
		k.env.Admit = func(int64) error { return nil }
	}
	if k.o.BytesPerSec == 0 {
		k.o.BytesPerSec = 50 << 20
	}
	if k.o.Memory <= 0 {
		k.o.Memory = 128 << 20
	}
	if k.o.Part == 0 {
		k.o.Part = int64(min(keysPart, memory.MaxDecoded()/4))
	}
	return k
}

// Look has the goroutine look at a log, whose configuration or files have changed.
func (k *Indexer) Look(l *Log) {
	if len(l.Fields()) == 0 && !l.HasFiles.Load() {
		return
	}
	k.mu.Lock()
	if !slices.Contains(k.mu.logs, l) {
		k.mu.logs = append(k.mu.logs, l)
	}
	k.mu.Unlock()
	k.kick()
}

func (k *Indexer) kick() {
	select {
	case k.wake <- struct{}{}:
	default:
	}
}

// Start runs passes in the background.
func (k *Indexer) Start() {
	k.timer = k.env.Clock.AfterFunc(keysEvery, k.kick)
	k.running.Go(k.run)
}

// Stop waits for the goroutine and abandons an unfinished file.
func (k *Indexer) Stop() {
	close(k.stop)
	k.running.Wait()
	k.abandon(nil)
}

// Usage returns the memory of the active segments' indexes, and the number of sealed segments without an index.
func (k *Indexer) Usage() (memory, missing int64) { return k.memory.Load(), k.missing.Load() }

func (k *Indexer) run() {
	defer k.timer.Stop()
	for {
		select {
		case <-k.wake:
		case <-k.stop:
			return
		}
		if wait := k.Pass(); wait >= 0 {
			k.timer.Reset(wait)
		}
	}
}

// Pass does one step for each log and one step of the file that is being made. It tells when to come again,
// -1: when somebody calls.
func (k *Indexer) Pass() time.Duration {
	nextRetry := k.retries.Retry()
	k.mu.Lock()
	logs := slices.Clone(k.mu.logs)
	k.mu.Unlock()
	if len(logs) == 0 && nextRetry == math.MaxInt64 {
		return -1
	}
	if len(logs) == 0 {
		return nextRetry
	}
	wait := keysEvery
	memory := int64(0)
	for _, l := range logs {
		if l.Offline() != nil || k.env.Err() != nil || k.stopping() {
			k.drop(l)
			continue
		}
		if len(l.Fields()) == 0 {
			k.clear(l)
			continue
		}
		used, left := k.follow(l)
		if memory += used; left > 0 {
			wait = 0
		}
	}
	k.memory.Store(memory)
	var rollErr error
	if memory > k.o.Memory {
		rollErr = k.makeRoom(logs)
	}
	k.frozen.Store(vfs.IsNoSpace(rollErr))
	if more := k.step(logs); more >= 0 {
		wait = min(wait, more)
	}
	return wait
}

func (k *Indexer) stopping() bool {
	select {
	case <-k.stop:
		return true
	default:
		return false
	}
}

// drop forgets a log that is closed, deleted or damaged.
func (k *Indexer) drop(l *Log) {
	k.mu.Lock()
	k.mu.logs = slices.DeleteFunc(k.mu.logs, func(other *Log) bool { return other == l })
	k.mu.Unlock()
	l.mu.Lock()
	l.growing = nil
	l.mu.Unlock()
	l.Truncated()
	k.abandon(l)
}

// clear takes away what a log has that does not ask for indexes any more.
func (k *Indexer) clear(l *Log) {
	k.drop(l)
	k.retries.Run(jobs.Job{Name: "key_index_removal", Partition: l.TP()}, func() error { return k.removeFiles(l) })
}

// removeFiles keeps the files of a log that has asked for indexes again, or whose directory may be a later replica's.
func (k *Indexer) removeFiles(l *Log) (err error) {
	if len(l.Fields()) > 0 || l.Offline() != nil {
		return nil
	}

	l.HasFiles.Store(false)
	for _, seg := range l.SegmentList() {
		err = cmp.Or(seg.ForgetKeys(), err)
	}
	if err != nil {
		k.env.Logger.Warn("failed to remove an unused key index; it only takes disk space; retrying",
			"partition", l.TP().String(), "error", err)
	}
	return err
}

// follow brings the tables of a log up to its high watermark, and writes those of sealed segments. It tells
// what memory that of the active segment takes, and how many bytes are left for the next pass.
func (k *Indexer) follow(l *Log) (memory, left int64) {
	l.HasFiles.Store(true)
	for _, g := range l.growingKeys() {
		now, err := k.grow(l, g)
		if err != nil {
			if !errors.Is(err, segment.ErrGone) {
				_ = l.ReadFailed(err)
			}
			return memory, left
		}
		if now.complete {
			k.seal(l, g)
			continue
		}
		left += now.left
		if !g.rolled {
			memory += now.memory
		}
	}
	return memory, left
}

// growingKeys are the tables that a log is to have, the newest first.
func (l *Log) growingKeys() []*growingKeys {
	fields, segs := l.Fields(), l.SegmentList()
	if len(segs) == 0 {
		return nil // it is being closed
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.known {
		l.since, l.known = l.EndOffset(), true
	}
	l.growing = slices.DeleteFunc(l.growing, func(g *growingKeys) bool {
		return !slices.Contains(segs, g.seg) || !slices.Equal(g.keys.fields, fields)
	})
	l.pruneNoted()
	out := slices.Clone(l.growing)
	slices.Reverse(out)
	first := len(segs)
	for first > 0 && !segs[first-1].Sealed() {
		first--
	}
	for _, seg := range segs[first:] {
		if l.growingOf(seg) == nil {
			g := &growingKeys{seg: seg, keys: newKeysOf(fields, l.indexer.env.Schemas(l.TP().Topic)), next: seg.BaseOffset()}
			l.growing, out = append(l.growing, g), append([]*growingKeys{g}, out...)
		}
	}
	return out
}

// old reports whether a segment was there before the indexer knew the log: its index is made at a bounded rate.
func (l *Log) old(seg *segment.Segment) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return seg.BaseOffset() < l.since
}

// grown is what became of a table in one step.
type grown struct {
	left, memory int64
	complete     bool
}

// grow takes one step. A table that is far behind with what was there before is brought up at the rate of
// files.
func (k *Indexer) grow(l *Log, g *growingKeys) (grown, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	before := g.pos
	slow := g.next < l.since && g.seg.Size()-before > keysBehind
	if slow && k.pause() > 0 {
		return grown{memory: g.table.Bytes()}, nil
	}
	left, err := g.grow(l, keysStep)
	if slow {
		k.pay(g.pos - before)
		left = 0 // step tells when to come again
	}
	return grown{left: left, memory: g.table.Bytes(), complete: err == nil && g.complete()}, err
}

// seal writes the table of a segment that was sealed, and lets it go.
func (k *Indexer) seal(l *Log, g *growingKeys) {
	w, err := k.writeKeys(g.seg, g.keys.fields)
	if err == nil {
		if err = k.writePart(w, &g.table); err == nil {
			err = w.Commit()
		} else {
			err = errors.Join(err, w.Abort())
		}
	}
	if err != nil {
		k.fail(l, g.seg, err)
	}
	l.mu.Lock()
	l.growing = slices.DeleteFunc(l.growing, func(other *growingKeys) bool { return other == g })
	l.mu.Unlock()
}

// keysAgain is how long a segment is left alone whose index could not be written.
const keysAgain = time.Minute

func indexingOf(l *Log, seg *segment.Segment) jobs.Job {
	return jobs.Job{Name: "key_indexing", Partition: l.TP(), Item: strconv.FormatInt(int64(seg.BaseOffset()), 10)}
}

func (k *Indexer) fail(l *Log, seg *segment.Segment, err error) {
	if errors.Is(err, segment.ErrGone) {
		return
	}
	k.failed[seg] = k.env.Clock.Now().Add(keysAgain)
	if !vfs.IsNoSpace(err) { // the store reports a full disk
		k.env.Jobs.Report(indexingOf(l, seg), err)
	}
	if !vfs.IsNoSpace(err) || len(k.failed) == 1 {
		k.env.Logger.Warn("failed to write a key index; lookups scan the segment until a retry succeeds", "partition", l.TP().String(), "segment",
			int64(seg.BaseOffset()), "error", err)
	}
}

// makeRoom ends the active segment whose table is the oldest: sealed, its index goes to disk.
func (k *Indexer) makeRoom(logs []*Log) error {
	var oldest *Log
	var table *growingKeys
	since := int64(0)
	for _, l := range logs {
		l.mu.Lock()
		n := len(l.growing)
		if active, created := l.Active(); n > 0 && (oldest == nil || created < since) {
			if g := l.growing[n-1]; g.seg == active && !g.rolled && g.table.Len() > 0 {
				oldest, table, since = l, g, created
			}
		}
		l.mu.Unlock()
	}
	if oldest == nil {
		return nil
	}

	err := k.roll(oldest, table.seg)
	if vfs.IsNoSpace(err) { // the store reports a full disk, and the next pass tries again
		return err
	}
	table.rolled = true
	job := jobs.Job{Name: "segment_rolling", Partition: oldest.TP(), Item: "keys"}
	k.retries.Report(job, err, func() error { return k.roll(oldest, table.seg) })
	return err
}

// roll ends a segment, unless that has happened meanwhile.
func (k *Indexer) roll(l *Log, seg *segment.Segment) error {
	if active, _ := l.Active(); active != seg || l.Offline() != nil {
		return nil
	}

	err := l.Roll()
	if err != nil && !vfs.IsNoSpace(err) {
		k.env.Logger.Warn("failed to roll a segment to free key index memory; retrying; check the disk",
			"partition", l.TP().String(), "error", err)
	}
	return err
}

// pause is how long until what was read is paid for.
func (k *Indexer) pause() time.Duration { return max(k.freeAt.Sub(k.env.Clock.Now()), 0) }

func (k *Indexer) pay(bytes int64) {
	if k.o.BytesPerSec < 0 {
		return
	}
	now := k.env.Clock.Now()
	if k.freeAt.Before(now) {
		k.freeAt = now
	}
	k.freeAt = k.freeAt.Add(time.Duration(float64(bytes) / float64(k.o.BytesPerSec) * float64(time.Second)))
}
