package sim

import (
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/replica/engine"
)

// recordKind is the role of a record in transactions.
type recordKind uint8

const (
	plainRecord recordKind = iota
	txnRecord
	commitMarker
	abortMarker
)

func kindOf(b batch.Batch) recordKind {
	if b.IsControl() {
		if m, err := b.Marker(); err == nil && m.Kind == batch.Commit {
			return commitMarker
		}
		return abortMarker
	}
	if b.IsTransactional() {
		return txnRecord
	}
	return plainRecord
}

// visible returns, in order, the offsets that a consumer of a partition's whole history receives. It is derived from
// the records and markers alone.
func (c *checker) visible(p *Part, readCommitted bool) []kafkaproto.Offset {
	var offsets []kafkaproto.Offset
	nextMarker := map[kafkaproto.ProducerID]recordKind{}
	for off := c.high[p.id] - 1; off >= 0; off-- {
		switch s, ok := c.truth[p.id][off]; {
		case !ok:
		case s.kind == commitMarker || s.kind == abortMarker:
			nextMarker[s.producer] = s.kind
		case s.kind == plainRecord || !readCommitted || nextMarker[s.producer] == commitMarker:
			offsets = append(offsets, off)
		}
	}
	slices.Reverse(offsets)
	return offsets
}

// atomic checks, after healing, that each transaction is committed exactly once in all its partitions or in none, and
// that this agrees with what its producer requested and was told.
func (c *checker) atomic() {
	w := c.w
	copies := map[*Part]map[string]int{}
	for _, p := range w.userParts() {
		copies[p] = map[string]int{}
		committed := c.visible(p, true)
		for _, off := range committed {
			copies[p][c.truth[p.id][off].value]++
		}
		nodes, _ := w.on(p)
		for _, n := range nodes {
			c.readCommitted(w.broker(n), p, committed)
		}
	}
	for _, t := range w.producers {
		for _, x := range t.history {
			want := 0
			if x.commit && (x.ended || x.ending && copies[x.parts[0]][x.value] > 0) {
				want = 1
			}
			for _, p := range x.parts {
				if got := copies[p][x.value]; got != want {
					w.fail("atomic", "%s has %d committed copies of %q, want %d: %+v", p.tp, got, x.value, want, *x)
				}
			}
			w.Stats.Transactions += want
			if x.prepared {
				w.Stats.Prepared++
			}
		}
	}
}

// readCommitted checks that a replica's list of aborted transactions hides exactly the records that are not committed.
func (c *checker) readCommitted(b *Broker, p *Part, committed []kafkaproto.Offset) {
	ep := b.engine.ByID(p.id)
	for off := ep.LogStart(); off < ep.HighWatermark(); {
		r, err := ep.Read(off, 1<<20, engine.ReadCommitted, true)
		if err != nil || r.Range.Len == 0 {
			c.w.fail("atomic", "%s on %d: read_committed stops at offset %d: %v", p.tp, b.node, off, err)
		}
		next := r.Range.Next
		r.Range.Release()
		for ; off < next; off++ {
			s := c.truth[p.id][off]
			hidden := slices.ContainsFunc(r.Aborted, func(a store.AbortedTxn) bool {
				return a.ProducerID == s.producer && a.FirstOffset == off // a transaction has one record in a partition
			})
			if _, want := slices.BinarySearch(committed, off); s.kind == txnRecord && hidden == want {
				c.w.fail("atomic", "%s on %d: offset %d is committed: %t, but the aborted list is %v", p.tp, b.node, off, want, r.Aborted)
			}
		}
	}
}
