package store

import (
	"context"
	"errors"
	"io/fs"
	"sync"
	"time"
	"weak"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/kafkaproto/units"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/vfs"
)

const (
	// pageChunk is the unit, in bytes, in which written ranges are followed.
	pageChunk = 1 << 20
	// pageOverlap is how far in front of a chunk its pages are dropped once more: the kernel keeps a
	// large page that only lies partly in a range.
	pageOverlap = 4 << 20
	// readerFresh is for how long, in milliseconds, a read counts as one that goes on.
	readerFresh = 10_000
	// neverRead is a time before every clock's.
	neverRead = -1 << 40
	// pageSlack is by how much the budget is passed before pages are given back, in one go.
	pageSlack = 16 << 20
	// followerPages is the most of what comes from a leader that stays: nobody reads it here.
	followerPages = 32 << 20
)

// pages bounds how much of what is appended stays in the memory of the operating system. Left to
// itself, the cache takes all memory that is free, and a page that the machine has not used before
// costs more time than the copy into it. Here the newest bytes stay, up to a budget over all logs;
// behind that pages are given back once they are on disk, and used again for the next appends.
// Nothing but speed depends on it.
//
// A chunk that a reader is on its way to is left to the kernel.
type pages struct {
	s      *Store
	budget int64 // bytes; 0: the kernel decides
	tasks  *task.Group
	wake   func(within time.Duration) // does nothing before start

	mu struct {
		sync.Mutex
		led      pageQueue   // what clients brought here, and read here
		followed pageQueue   // what a leader sent
		flush    []pageRange // of relaxed logs: no sync will write them soon
	}
}

// pageQueue is written ranges that are held, in the order of writing.
type pageQueue struct {
	budget int64
	chunks []heldRange
	held   int64 // bytes of chunks
}

// pageRange is a written range of a segment, and the offset behind it.
type pageRange struct {
	log    *Log
	seg    *segment.Segment
	pos, n int64
	end    kafkaproto.Offset
}

// heldRange is a pageRange that may wait for days, and so must not keep a deleted log or segment in memory.
type heldRange struct {
	log    weak.Pointer[Log]
	seg    weak.Pointer[segment.Segment]
	pos, n int64
	end    kafkaproto.Offset
}

func newPages(s *Store) *pages {
	p := &pages{s: s, budget: s.o.PageCache, tasks: task.NewGroup(s.clock, nil), wake: func(time.Duration) {}}
	p.mu.led.budget, p.mu.followed.budget = p.budget, min(p.budget, followerPages)
	return p
}

func (p *pages) start() {
	p.wake = p.tasks.Loop(func(context.Context) time.Duration {
		p.work()
		return task.Idle
	})
}

// appended notes that the active segment has grown, by what a leader sent if followed is set. The caller
// holds the log's mu.
func (p *pages) appended(l *Log, followed bool) {
	if p.budget <= 0 {
		return
	}
	m := &l.mu.noted
	if active := l.mu.active; m.seg != active {
		m.seg, m.pos, m.n = active, 0, 0
	}
	size, phase := m.seg.Size(), chunkPhase(l.tp.Partition)
	if m.n = size - m.pos; (size+phase)/pageChunk == (m.pos+phase)/pageChunk {
		return
	}
	r := *m
	r.log, r.end = l, l.EndOffset()
	m.pos += m.n
	held := heldRange{log: weak.Make(l), seg: weak.Make(r.seg), pos: r.pos, n: r.n, end: r.end}
	strict := l.config.Load().Strict
	p.mu.Lock()
	q := &p.mu.led
	if followed {
		q = &p.mu.followed
	}
	q.chunks = append(q.chunks, held)
	q.held += r.n
	if !strict {
		p.mu.flush = append(p.mu.flush, r)
	}
	busy := !strict || q.held > units.Add(q.budget, pageSlack)
	p.mu.Unlock()
	if busy {
		p.wake(0)
	}
}

// chunkPhase is how much the first chunk of a partition lacks, so that the partitions of a topic, which grow at
// the same pace, fill theirs one after the other. Else all are written at once, and a sync of a few bytes, such
// as the end of a transaction, waits behind them.
func chunkPhase(partition int32) int64 {
	const golden = 2654435769 // 2^32 over the golden ratio: its multiples lie far apart, however many there are
	return int64(uint32(partition)*golden) * pageChunk >> 32
}

// work starts the writing of what is new and gives back what is beyond the budget.
func (p *pages) work() {
	p.mu.Lock()
	flush := p.mu.flush
	p.mu.flush = nil
	old := p.mu.followed.beyond(p.mu.led.beyond(nil))
	p.mu.Unlock()
	for _, r := range flush {
		p.told("failed to start writeback", r, r.seg.StartWriteback(r.pos, r.n))
	}
	for _, r := range old {
		if r.log.awaited(r) {
			continue
		}
		from := max(0, r.pos-pageOverlap)
		p.told("failed to evict from the page cache", r, r.seg.DropRange(from, r.pos+r.n-from))
	}
}

// beyond takes what is beyond the budget off the queue, and appends it to old. Its cost does not grow with the budget.
func (q *pageQueue) beyond(old []pageRange) []pageRange {
	for q.held > q.budget && len(q.chunks) > 0 {
		h := q.chunks[0]
		q.chunks = q.chunks[1:]
		q.held -= h.n

		r := pageRange{log: h.log.Value(), seg: h.seg.Value(), pos: h.pos, n: h.n, end: h.end}
		if r.log != nil && r.seg != nil {
			old = append(old, r)
		}
	}
	return old
}

// told logs a failure, but for those of segments that are gone.
func (p *pages) told(what string, r pageRange, err error) {
	if err == nil || errors.Is(err, segment.ErrGone) || errors.Is(err, fs.ErrNotExist) || errors.Is(err, vfs.ErrUnsupported) {
		return
	}
	p.s.log.Debug(what, "partition", r.log.tp, "error", err)
}

// noteRead remembers the farthest reader behind the end of the last seconds.
func (l *Log) noteRead(off kafkaproto.Offset) {
	if l.store.o.PageCache <= 0 {
		return
	}
	now := l.store.steady.Millis()
	if int64(off) <= l.readAt.Load() || now-l.readMs.Load() > readerFresh {
		l.readAt.Store(int64(off))
		l.readMs.Store(now)
	}
}

// awaited says whether a reader was seen lately in front of r, in the same segment.
func (l *Log) awaited(r pageRange) bool {
	at := kafkaproto.Offset(l.readAt.Load())
	return l.store.steady.Millis()-l.readMs.Load() <= readerFresh &&
		at >= r.seg.BaseOffset() && at < r.end
}
