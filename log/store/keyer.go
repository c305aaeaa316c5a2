package store

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/memory"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/vfs"
)

// KeyOptions bound what key indexes cost.
type KeyOptions struct {
	// BytesPerSec is how fast segments are read whose index is missing; 0 means 50 MiB, negative: no bound.
	BytesPerSec int64
	// Memory is what the indexes of active segments may take together; above it the oldest is ended early
	// (ruling 28). 0 means 128 MiB. An eighth of it may be used beside, for keys on their way into an index.
	Memory int64

	part int64 // the memory of the table that a file is made with; a larger index has several parts
}

const (
	// keysEvery is how often the tables of active segments are brought up to the high watermark.
	keysEvery = 200 * time.Millisecond
	// keysStep is how many bytes are added in one go, so that lookups need not wait.
	keysStep = 4 << 20
	// keysBehind is how far a table may be behind and still be brought up at once, when what it lacks was there
	// before the broker started, or before the index was asked for.
	keysBehind = 16 << 20
	// keysPart is KeyOptions.part.
	keysPart = 64 << 20
)

// keyer makes the key indexes of the logs whose configuration asks for them (Config.Keys): in memory for
// active segments, which it follows, as files for sealed ones, the newest first. One goroutine per store; it
// sleeps while no log asks. Appends leave it the hashes of what they write (notedKeys), and never wait for it.
type keyer struct {
	s    *Store
	o    KeyOptions
	wake chan struct{}
	stop chan struct{}
	done chan struct{}

	mu struct {
		sync.Mutex
		logs []*Log // that ask for indexes, or may have files left
	}

	// What follows is the goroutine's.
	timer  clock.Timer
	build  *keyBuild // the file that is being made
	freeAt time.Time // when what was read is paid for
	failed map[*segment.Segment]time.Time

	memory, missing atomic.Int64 // KeyIndexes
	noted           atomic.Int64 // bytes that appends have left for the keyer
}

func newKeyer(s *Store) *keyer {
	k := &keyer{s: s, o: s.o.Keys, wake: make(chan struct{}, 1), stop: make(chan struct{}), done: make(chan struct{}),
		failed: make(map[*segment.Segment]time.Time)}
	if k.o.BytesPerSec == 0 {
		k.o.BytesPerSec = 50 << 20
	}
	if k.o.Memory <= 0 {
		k.o.Memory = 128 << 20
	}
	if k.o.part == 0 {
		k.o.part = int64(min(keysPart, memory.MaxDecoded()/4))
	}
	return k
}

// look has the goroutine look at a log, whose configuration or files have changed.
func (k *keyer) look(l *Log) {
	if len(l.config.Load().Keys) == 0 && !l.keys.files.Load() {
		return
	}
	k.mu.Lock()
	if !slices.Contains(k.mu.logs, l) {
		k.mu.logs = append(k.mu.logs, l)
	}
	k.mu.Unlock()
	k.kick()
}

func (k *keyer) kick() {
	select {
	case k.wake <- struct{}{}:
	default:
	}
}

func (k *keyer) start() {
	if k.s.o.knobs.manual || k.s.o.knobs.keysByHand {
		close(k.done)
		return
	}
	k.timer = k.s.clock.AfterFunc(keysEvery, k.kick)
	go k.run()
}

// close ends the goroutine; a file that is being made is abandoned.
func (k *keyer) close() {
	close(k.stop)
	<-k.done
	k.abandon(nil)
}

func (k *keyer) run() {
	defer close(k.done)
	defer k.timer.Stop()
	for {
		select {
		case <-k.wake:
		case <-k.stop:
			return
		}
		if wait := k.pass(); wait >= 0 {
			k.timer.Reset(wait)
		}
	}
}

// pass does one step for each log and one step of the file that is being made. It tells when to come again,
// -1: when somebody calls.
func (k *keyer) pass() time.Duration {
	k.mu.Lock()
	logs := slices.Clone(k.mu.logs)
	k.mu.Unlock()
	if len(logs) == 0 {
		return -1
	}
	wait := keysEvery
	memory := int64(0)
	for _, l := range logs {
		if l.Offline() != nil || k.s.Err() != nil || k.stopping() {
			k.drop(l)
			continue
		}
		if len(l.config.Load().Keys) == 0 {
			k.clear(l)
			continue
		}
		used, left := k.follow(l)
		if memory += used; left > 0 {
			wait = 0
		}
	}
	k.memory.Store(memory)
	if memory > k.o.Memory {
		k.makeRoom(logs)
	}
	if more := k.step(logs); more >= 0 {
		wait = min(wait, more)
	}
	return wait
}

func (k *keyer) stopping() bool {
	select {
	case <-k.stop:
		return true
	default:
		return false
	}
}

// drop forgets a log that is closed, deleted or damaged.
func (k *keyer) drop(l *Log) {
	k.mu.Lock()
	k.mu.logs = slices.DeleteFunc(k.mu.logs, func(other *Log) bool { return other == l })
	k.mu.Unlock()
	l.keys.mu.Lock()
	l.keys.growing = nil
	l.keys.mu.Unlock()
	l.voidNoted()
	k.abandon(l)
}

// clear takes away what a log has that does not ask for indexes any more.
func (k *keyer) clear(l *Log) {
	k.drop(l)
	l.keys.files.Store(false)
	for _, seg := range *l.segs.Load() {
		if err := seg.ForgetKeys(); err != nil {
			k.s.log.Warn("remove key index", "partition", l.tp.String(), "error", err)
		}
	}
}

// follow brings the tables of a log up to its high watermark, and writes those of sealed segments. It tells
// what memory that of the active segment takes, and how many bytes are left for the next pass.
func (k *keyer) follow(l *Log) (memory, left int64) {
	l.keys.files.Store(true)
	for _, g := range l.growingKeys() {
		now, err := k.grow(l, g)
		if err != nil {
			if !errors.Is(err, segment.ErrGone) {
				_ = l.readFailed(err)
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
	fields, segs := l.config.Load().Keys, *l.segs.Load()
	if len(segs) == 0 {
		return nil // it is being closed
	}
	k := &l.keys
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.known {
		k.since, k.known = l.EndOffset(), true
	}
	k.growing = slices.DeleteFunc(k.growing, func(g *growingKeys) bool {
		return !slices.Contains(segs, g.seg) || !slices.Equal(g.keys.fields, fields)
	})
	l.pruneNoted()
	out := slices.Clone(k.growing)
	slices.Reverse(out)
	first := len(segs)
	for first > 0 && !segs[first-1].Sealed() {
		first--
	}
	for _, seg := range segs[first:] {
		if k.growingOf(seg) == nil {
			g := &growingKeys{seg: seg, keys: newKeysOf(fields), next: seg.BaseOffset()}
			k.growing, out = append(k.growing, g), append([]*growingKeys{g}, out...)
		}
	}
	return out
}

// old reports whether a segment was there before the keyer knew the log: its index is made at a bounded rate.
func (l *Log) old(seg *segment.Segment) bool {
	l.keys.mu.Lock()
	defer l.keys.mu.Unlock()
	return seg.BaseOffset() < l.keys.since
}

// grown is what became of a table in one step.
type grown struct {
	left, memory int64
	complete     bool
}

// grow takes one step. A table that is far behind with what was there before is brought up at the rate of
// files.
func (k *keyer) grow(l *Log, g *growingKeys) (grown, error) {
	l.keys.mu.Lock()
	defer l.keys.mu.Unlock()
	before := g.pos
	slow := g.next < l.keys.since && g.seg.Size()-before > keysBehind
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
func (k *keyer) seal(l *Log, g *growingKeys) {
	w, err := g.seg.WriteKeys(g.keys.fields)
	if err == nil {
		if err = w.Add(&g.table); err == nil {
			err = w.Commit()
		} else {
			err = errors.Join(err, w.Abort())
		}
	}
	if err != nil {
		k.fail(l, g.seg, err)
	}
	l.keys.mu.Lock()
	l.keys.growing = slices.DeleteFunc(l.keys.growing, func(other *growingKeys) bool { return other == g })
	l.keys.mu.Unlock()
}

// keysAgain is how long a segment is left alone whose index could not be written.
const keysAgain = time.Minute

func (k *keyer) fail(l *Log, seg *segment.Segment, err error) {
	if errors.Is(err, segment.ErrGone) {
		return
	}
	k.failed[seg] = k.s.clock.Now().Add(keysAgain)
	if !vfs.IsNoSpace(err) || len(k.failed) == 1 {
		k.s.log.Warn("write key index; trying again later", "partition", l.tp.String(), "segment",
			int64(seg.BaseOffset()), "error", err)
	}
}

// makeRoom ends the active segment whose table is the oldest: sealed, its index goes to disk.
func (k *keyer) makeRoom(logs []*Log) {
	var oldest *Log
	var table *growingKeys
	since := int64(0)
	for _, l := range logs {
		l.keys.mu.Lock()
		n := len(l.keys.growing)
		l.mu.Lock()
		if created := l.mu.createdMs; n > 0 && (oldest == nil || created < since) {
			if g := l.keys.growing[n-1]; g.seg == l.mu.active && !g.rolled && g.table.Len() > 0 {
				oldest, table, since = l, g, created
			}
		}
		l.mu.Unlock()
		l.keys.mu.Unlock()
	}
	if oldest == nil {
		return
	}
	table.rolled = true
	if err := oldest.Roll(); err != nil {
		k.s.log.Warn("end a segment whose key index has grown large", "partition", oldest.tp.String(), "error", err)
	}
}

// pause is how long until what was read is paid for.
func (k *keyer) pause() time.Duration { return max(k.freeAt.Sub(k.s.clock.Now()), 0) }

func (k *keyer) pay(bytes int64) {
	if k.o.BytesPerSec < 0 {
		return
	}
	now := k.s.clock.Now()
	if k.freeAt.Before(now) {
		k.freeAt = now
	}
	k.freeAt = k.freeAt.Add(time.Duration(float64(bytes) / float64(k.o.BytesPerSec) * float64(time.Second)))
}
