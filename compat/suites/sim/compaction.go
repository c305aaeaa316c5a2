package sim

import (
	"fmt"
	"hash/crc32"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
)

// tombstone is the value of a record that deletes its key.
const tombstone = ""

// compactionKeys is small, so that most records become obsolete.
const compactionKeys = 20

// keyed gives a record of a compacted topic its key. A retry gets the same one.
func (w *World) keyed(rec *batch.Record) {
	n := crc32.ChecksumIEEE(rec.Value)
	if string(rec.Value) == tombstone {
		n, rec.Value = w.rng.Uint32(), nil
	}
	rec.Key = fmt.Append(nil, "key", n%compactionKeys)
}

// clean runs the cleaner of some brokers. It must follow checker.look, which has then seen all that the cleaner removes.
func (w *World) clean() {
	b := w.brokers[w.rng.IntN(len(w.brokers))]
	if !w.chance(100) || !b.serving() || b.stalled || b.syncTime > 0 || !b.store.StepCleaner() {
		return
	}
	w.note("%d has compacted a log", b.node)
	w.Stats.Cleaned++
	b.run()
	w.check.look()
	for _, p := range w.parts {
		if p.compacted && b.serving() {
			w.check.compacted(b, p)
		}
	}
}

// removable returns the offsets that compaction may remove: superseded and aborted records, tombstones and markers.
func (c *checker) removable(p *Part) map[kafkaproto.Offset]bool {
	offsets, superseded := map[kafkaproto.Offset]bool{}, map[string]bool{}
	nextMarker := map[kafkaproto.ProducerID]recordKind{}
	for off := c.high[p.id] - 1; off >= 0 && p.compacted; off-- {
		switch s, ok := c.truth[p.id][off]; {
		case !ok:
		case s.kind == commitMarker || s.kind == abortMarker:
			offsets[off], nextMarker[s.producer] = true, s.kind
		case s.kind == txnRecord && nextMarker[s.producer] != commitMarker:
			offsets[off] = nextMarker[s.producer] == abortMarker
		default:
			offsets[off], superseded[s.key] = superseded[s.key] || s.value == tombstone, true
		}
	}
	return offsets
}

// compacted checks that a replica lacks only removable records, and that no record has outlived the tombstone or the
// transaction marker that applies to it.
func (c *checker) compacted(b *Broker, p *Part) {
	ep := b.engine.ByID(p.id)
	if ep == nil || ep.Offline() != nil {
		return
	}
	data, err := content(ep.Log(), ep.LogStart(), ep.HighWatermark())
	if err == nil {
		err = c.compactedRange(p, data, ep.LogStart(), ep.HighWatermark())
	}
	if err != nil && b.crashed == nil {
		c.w.fail("compacted", "%s on %d: %v", p.tp, b.node, err)
	}
}

// compactedRange is the check of compacted for the batches that stand for a range of offsets.
func (c *checker) compactedRange(p *Part, data []byte, from, to kafkaproto.Offset) error {
	present := map[kafkaproto.Offset]bool{}
	_, err := batch.Scan(data, func(_ int, bb batch.Batch) (bool, error) {
		if _, err := c.holds(p, bb, -1); err != nil {
			return false, err
		}
		return true, bb.Each(1<<20, func(rec *batch.Record) (bool, error) {
			present[rec.Offset] = true
			return true, nil
		})
	})
	if err != nil {
		return err
	}
	removable, live, open := c.removable(p), map[string]bool{}, map[kafkaproto.ProducerID]bool{}
	for off := from; off < to; off++ {
		s := c.truth[p.id][off]
		marker := s.kind == commitMarker || s.kind == abortMarker
		switch {
		case present[off] && marker:
			open[s.producer] = false
		case present[off] && s.kind == txnRecord:
			open[s.producer] = true
		case present[off]:
			live[s.key] = s.value != tombstone
		case !removable[off]:
			return fmt.Errorf("it lacks offset %d, the newest record of key %q", off, s.key)
		case marker && open[s.producer]:
			return fmt.Errorf("it lacks the marker at offset %d, but has records of its transaction", off)
		case s.kind == plainRecord && s.value == tombstone && live[s.key]:
			return fmt.Errorf("it lacks the tombstone at offset %d, but has an older value of key %q", off, s.key)
		default:
			c.w.Stats.Removed++
		}
	}
	return nil
}
