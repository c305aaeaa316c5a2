package indexer

import (
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/keyindex"
	"github.com/sluicelog/sluice/log/segment"
)

// notedKeys are hashes that appends leave for the indexer. They are made while a batch is in the processor's
// cache: to read it again later costs several times as much. They only spare work. Batches without, which
// are compressed, or came when the indexer was far behind, are read from the segment.
type notedKeys struct {
	cuts atomic.Uint64 // how often all that was noted has become void

	mu    sync.Mutex // held for moments
	pages []*keyPage // appends go to the last one
}

// keyPage are the hashes of batches of one segment, ascending.
type keyPage struct {
	seg     *segment.Segment
	keys    keysOf
	batches []notedBatch
	done    int // so many of them are in the table
	cuts    uint64
}

type notedBatch struct {
	pos, end int64 // in the segment
	next     kafkaproto.Offset
	hashes   int // where its own end in keysOf.hashes
}

const (
	notedSize = 32 // bytes of a notedBatch
	// notedMany is from how many hashes on the indexer is called early: lookups have to add what it has not.
	notedMany = 64 << 10
	// notedShare is the part of Options.Memory that may be taken by what the indexer has not looked at yet.
	notedShare = 8
)

// keyPages are pages that the indexer is done with.
var keyPages = sync.Pool{New: func() any { return new(keyPage) }}

func (p *keyPage) begin(seg *segment.Segment, fields []keyindex.Field, cuts uint64) {
	hashes := p.keys.hashes[:0]
	*p = keyPage{seg: seg, keys: newKeysOf(fields, nil), batches: p.batches[:0], cuts: cuts}
	p.keys.hashes = hashes
}

func (p *keyPage) bytes() int64 { return int64(len(p.keys.hashes)*4 + len(p.batches)*notedSize) }

// Appended leaves the hashes of a batch that has been written at pos. The caller holds the writer's lock.
func (l *Log) Appended(active *segment.Segment, b batch.Batch, pos int64) {
	fields, k, indexer := l.Fields(), &l.noted, l.indexer
	if len(fields) == 0 || b.Codec() != batch.None || indexer.noted.Load() > indexer.o.Memory/notedShare {
		return
	}
	if slices.ContainsFunc(fields, keyindex.Field.NeedsSchema) { // an append must not wait for a schema to compile (I2)
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	var p *keyPage
	if n := len(k.pages); n > 0 {
		p = k.pages[n-1]
	}
	if p == nil || p.seg != active || !slices.Equal(p.keys.fields, fields) {
		p = keyPages.Get().(*keyPage)
		p.begin(active, fields, k.cuts.Load())
		k.pages = append(k.pages, p)
	}
	before, had := p.bytes(), len(p.keys.hashes)
	if err := p.keys.read(b, 0); err != nil {
		p.keys.hashes = p.keys.hashes[:had]
		return // the indexer finds out what is wrong
	}
	p.batches = append(p.batches, notedBatch{pos, pos + int64(len(b)), b.NextOffset(), len(p.keys.hashes)})
	indexer.noted.Add(p.bytes() - before)
	if len(p.keys.hashes) >= notedMany {
		indexer.kick()
	}
}

// Truncated forgets what was noted, as it may speak of batches that have been cut off.
func (l *Log) Truncated() {
	l.noted.cuts.Add(1)
	l.takeNoted(func(*keyPage) bool { return true })
}

// takeNoted takes the pages away that are chosen, and gives the first.
func (l *Log) takeNoted(chosen func(*keyPage) bool) (first *keyPage) {
	k := &l.noted
	k.mu.Lock()
	defer k.mu.Unlock()
	k.pages = slices.DeleteFunc(k.pages, func(p *keyPage) bool {
		if !chosen(p) {
			return false
		}
		l.indexer.noted.Add(-p.bytes())
		if first == nil {
			first = p
		}
		return true
	})
	return first
}

// pruneNoted forgets what was noted of segments that have no table in memory. The caller holds mu.
func (l *Log) pruneNoted() {
	l.takeNoted(func(p *keyPage) bool {
		segs := l.SegmentList() // the newest may have begun a moment ago
		return (len(segs) == 0 || p.seg != segs[len(segs)-1]) && l.growingOf(p.seg) == nil
	})
}

// addNoted adds the batches below hw that come next, as far as their hashes were noted. It tells where the next
// one begins that was. The caller holds mu, and has looked at the high watermark before: what is below
// is not cut off any more.
func (g *growingKeys) addNoted(l *Log, hw kafkaproto.Offset) int64 {
	for {
		if g.noted == nil || g.noted.cuts != l.noted.cuts.Load() {
			g.noted = l.takeNoted(func(p *keyPage) bool { return p.seg == g.seg && slices.Equal(p.keys.fields, g.keys.fields) })
		}
		p := g.noted
		if p == nil {
			return math.MaxInt64
		}
		for ; p.done < len(p.batches); p.done++ {
			b, from := &p.batches[p.done], 0
			if b.pos > g.pos || b.next > hw {
				return b.pos
			}
			if p.done > 0 {
				from = p.batches[p.done-1].hashes
			}
			if b.pos == g.pos {
				g.table.Add(uint32(b.pos), p.keys.hashes[from:b.hashes]...)
				g.pos, g.next = b.end, b.next
			}
		}
		g.noted, p.seg = nil, nil
		keyPages.Put(p)
	}
}
