package sim

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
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
		off = c.w.awaitCached(b, p, off)
		if off == ep.HighWatermark() {
			return
		}
		from := off
		b.fetch(p.tp.Topic, fetchOptions{offset: off, epoch: kafkaproto.NoEpoch, readCommitted: true}, func(got *fetched, err error) {
			if err == nil {
				_, err = batch.Scan(got.RecordBatches, func(_ int, one batch.Batch) (bool, error) {
					at := one.BaseOffset() // a transaction has one record in a partition
					hidden := slices.ContainsFunc(got.AbortedTransactions, func(a kmsg.FetchResponseTopicPartitionAbortedTransaction) bool {
						return a.ProducerID == int64(one.ProducerID()) && a.FirstOffset == int64(at)
					})
					if _, want := slices.BinarySearch(committed, at); kindOf(one) == txnRecord && hidden == want {
						return false, fmt.Errorf("offset %d is committed: %t, but the aborted list is %v", at, want, got.AbortedTransactions)
					}
					off = one.NextOffset()
					return true, nil
				})
			}
			if err != nil {
				c.w.fail("atomic", "%s on %d: %v", p.tp, b.node, err)
			}
		})
		if off == from {
			c.w.fail("atomic", "%s on %d: read_committed stops at offset %d", p.tp, b.node, off)
		}
	}
}
