package store

import (
	"errors"
	"math"
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/producer"
	"github.com/sluicelog/sluice/log/segment"
)

func abortedEntry(c producer.Completed) segment.AbortedTxn {
	return segment.AbortedTxn{
		ProducerID: c.Producer, FirstOffset: c.FirstOffset, LastOffset: c.LastOffset, LastStable: c.LastStable,
	}
}

// listAborted replaces the lists of the wanted segments with the aborted transactions that end below hw. It reads from
// the first segment on, where a transaction may begin, and keeps only the open transactions in memory.
func listAborted(segs, wanted []*segment.Segment, hw kafkaproto.Offset) error {
	state := producer.New(producer.Options{})
	replay := producerReplay{state: state, to: hw, hw: hw, onlyTransactions: true}
	replay.forget = func(kafkaproto.Offset) { state.Expire(math.MaxInt64) }

	for _, seg := range segs {
		list := seg.AbortedList().Rewrite()
		replace := slices.Contains(wanted, seg)
		replay.aborted = func(a segment.AbortedTxn) error {
			if replace {
				list.Add(a)
			}
			return nil
		}

		err := replay.segment(seg)
		if err == nil && replace {
			err = list.Commit()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// rebuildAborted rebuilds the lists of segments from the batches of the whole log. The caller holds prod, or is the
// log's only user.
//
// The list of a sealed segment is durable on return: its old files may vouch for a shorter list, and nothing writes
// them again before the next sidecar, after which replay no longer finds the entries.
func (l *Log) rebuildAborted(segs ...*segment.Segment) error {
	if len(segs) == 0 {
		return nil
	}
	l.store.log.Warn("aborted transaction indexes are corrupt; rebuilding them from the log",
		"partition", l.tp.String(), "segments", len(segs))

	all := l.list.Local()
	last := slices.Index(all, segs[len(segs)-1])
	if last < 0 {
		return segment.ErrGone
	}
	if err := listAborted(all[:last+1], segs, l.HighWatermark()); err != nil {
		return err
	}

	for _, seg := range segs {
		if !seg.Sealed() {
			continue
		}
		if err := l.syncWithIndexes(seg); err != nil {
			return err
		}
	}
	return nil
}

// syncWithIndexes makes a segment durable with its list of aborted transactions. A failed sync stops the directory, because
// a retry would succeed without the lost bytes.
func (l *Log) syncWithIndexes(seg *segment.Segment) error {
	err := seg.SyncAll()
	if errors.Is(err, segment.ErrSyncFailed) {
		return stepFailed(l, "segment", err)
	}
	return errors.Join(err, l.store.fs.SyncDir(l.dir))
}

// repairAborted rebuilds a list that a reader has found corrupt, unless another reader has done so meanwhile.
func repairAborted(l *Log, seg *segment.Segment) error {
	l.prod.Lock()
	defer l.prod.Unlock()

	if err := seg.AbortedList().Verify(); !kafkaproto.IsCorrupt(err) {
		return err
	}
	return l.rebuildAborted(seg)
}

// abortedBetween is aborted.List.Between for consecutive segments. It repairs corrupt lists.
func abortedBetween(l *Log, segs []*segment.Segment, from, to kafkaproto.Offset) ([]segment.AbortedTxn, error) {
	var all []segment.AbortedTxn
	for _, seg := range segs[max(segmentAt(segs, from), 0):] {
		if int64(max(seg.BaseOffset(), from)) > l.lastAborted.Load() {
			break
		}

		list, complete, err := seg.AbortedList().Between(from, to)
		if kafkaproto.IsCorrupt(err) {
			if err = repairAborted(l, seg); err == nil {
				list, complete, err = seg.AbortedList().Between(from, to)
			}
		}
		if err != nil {
			return nil, err
		}

		all = append(all, list...)
		if complete {
			break
		}
	}
	return all, nil
}

// lastAbortedIn is aborted.List.Last. It repairs a corrupt list.
func lastAbortedIn(l *Log, seg *segment.Segment) (kafkaproto.Offset, error) {
	last, err := seg.AbortedList().Last()
	if !kafkaproto.IsCorrupt(err) {
		return last, err
	}
	if err := repairAborted(l, seg); err != nil {
		return 0, err
	}
	return seg.AbortedList().Last()
}
