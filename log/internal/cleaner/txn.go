package cleaner

import (
	"cmp"
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/segment"
)

// abortedWindow is the number of offsets whose aborted transactions a walk holds in memory.
const abortedWindow = 1 << 14

// abortedSource lists the aborted transactions that end at or after from and begin before to.
type abortedSource func(from, to kafkaproto.Offset) ([]segment.AbortedTxn, error)

// cleanTxns follows the transactions while the cleaner walks a log from its start: Kafka's
// CleanedTransactionMetadata. Data of aborted ones goes at once; a marker goes, after its delete
// horizon, when no data of its transaction is left.
type cleanTxns struct {
	source    abortedSource
	loadedTo  kafkaproto.Offset
	coming    []segment.AbortedTxn // by first offset
	aborted   map[kafkaproto.ProducerID]*abortedTxn
	committed map[kafkaproto.ProducerID]bool // of which data was seen
}

type abortedTxn struct {
	segment.AbortedTxn
	seen bool // data of it is still there
}

// begin starts a walk.
func (t *cleanTxns) begin(source abortedSource) {
	*t = cleanTxns{source: source}
	t.aborted = make(map[kafkaproto.ProducerID]*abortedTxn)
	t.committed = make(map[kafkaproto.ProducerID]bool)
}

// load must precede data or marker for each batch.
func (t *cleanTxns) load(b batch.Batch) error {
	off := b.LastOffset()
	if off < t.loadedTo || (!b.IsTransactional() && !b.IsControl()) {
		return nil
	}

	list, err := t.source(off, off+abortedWindow)
	if err != nil {
		return err
	}
	t.loadedTo = off + abortedWindow
	t.coming = slices.DeleteFunc(list, func(a segment.AbortedTxn) bool {
		open := t.aborted[a.ProducerID] // since an earlier window, which may have seen its data
		return open != nil && open.LastOffset == a.LastOffset
	})
	slices.SortStableFunc(t.coming, func(a, b segment.AbortedTxn) int { return cmp.Compare(a.FirstOffset, b.FirstOffset) })
	return nil
}

func (t *cleanTxns) upTo(off kafkaproto.Offset) {
	for len(t.coming) > 0 && t.coming[0].FirstOffset <= off {
		a := t.coming[0]
		t.coming = t.coming[1:]
		if a.LastOffset >= off { // else its marker lies behind us, in what the walk has skipped
			t.aborted[a.ProducerID] = &abortedTxn{AbortedTxn: a}
		}
	}
}

// data notes a batch of records; true: its transaction was aborted.
func (t *cleanTxns) data(b batch.Batch) bool {
	t.upTo(b.LastOffset())
	if !b.IsTransactional() {
		return false
	}
	if a := t.aborted[b.ProducerID()]; a != nil {
		a.seen = true
		return true
	}
	t.committed[b.ProducerID()] = true
	return false
}

// markerState is what the walk knows of a marker's transaction.
type markerState struct {
	empty   bool                // no data of it was seen
	aborted *segment.AbortedTxn // its entry, which must stay on the list with the marker
}

// marker notes the end of a transaction.
func (t *cleanTxns) marker(b batch.Batch) (markerState, error) {
	t.upTo(b.LastOffset())
	if b.Count() == 0 { // emptied by Kafka's cleaner, of an imported log
		return markerState{}, nil
	}
	m, err := b.Marker()
	if err != nil {
		return markerState{}, err
	}
	if m.Kind == batch.Commit {
		seen := t.committed[b.ProducerID()]
		delete(t.committed, b.ProducerID())
		return markerState{empty: !seen}, nil
	}
	a := t.aborted[b.ProducerID()]
	delete(t.aborted, b.ProducerID())
	if a == nil {
		return markerState{empty: true}, nil
	}
	// The entry outlives the data, because a reader may still hold batches of the segment before compaction.
	return markerState{empty: !a.seen, aborted: &a.AbortedTxn}, nil
}
