package segment

import (
	"math"
	"os"
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/index"
	"github.com/sluicelog/sluice/log/internal/aborted"
)

// AbortedTxn is one entry of .txnindex.
type AbortedTxn = index.Txn

// AppendAborted adds an aborted transaction whose marker is in this segment. One that is there
// already (a marker not behind the last one's) is ignored, so replay may repeat them.
func (s *Segment) AppendAborted(a AbortedTxn) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.sealed.Load() || s.sealing {
		return s.errorf("aborted transaction: %w", ErrSealed)
	}
	if a.LastOffset <= s.txns.lastMarker() {
		return nil
	}

	s.txns.recent = append(s.txns.recent, a)
	if s.txns.spillDue(s) && !s.txnsLost && s.flush.TryLock() { // a commit must not wait for a flush
		defer s.flush.Unlock()
		if !s.closed.Load() {
			s.txns.spill(s)
		}
	}
	return nil
}

// Aborted lists the aborted transactions whose markers are in this segment, in marker order. A
// corruption error means that the file must be made again from the batches: SetAborted.
func (s *Segment) Aborted() ([]AbortedTxn, error) {
	txns, _, err := s.AbortedList().Between(0, math.MaxInt64)
	return txns, err
}

// AbortedList reads and replaces the list in parts. It is for the other packages of log, and is not part of the API.
func (s *Segment) AbortedList() aborted.List { return abortedList{s: s} }

// abortedList implements aborted.List.
type abortedList struct{ s *Segment }

func (l abortedList) Between(from, to kafkaproto.Offset) (txns []AbortedTxn, complete bool, err error) {
	err = withTxns(l.s, func(t txnList) (err error) {
		txns, complete, err = t.between(l.s, from, to)
		return err
	})
	return txns, complete, err
}

func (l abortedList) Last() (last kafkaproto.Offset, err error) {
	err = withTxns(l.s, func(t txnList) error {
		last = t.lastMarker()
		return nil
	})
	return last, err
}

func (l abortedList) Verify() error {
	return withTxns(l.s, func(t txnList) error {
		_, err := loadTxns(l.s, t.stored(), false)
		return err
	})
}

func (l abortedList) Rewrite() aborted.Writer { return &abortedWriter{s: l.s} }

func withTxns(s *Segment, read func(txnList) error) error {
	if err := s.usable(); err != nil {
		return err
	}
	defer s.Release()

	t, err := currentTxns(s)
	if err == nil {
		err = read(t)
	}
	if err != nil && s.closed.Load() { // Remove may have taken the file since usable, which is no corruption.
		return s.errorf("%w", ErrGone)
	}
	return err
}

// currentTxns returns the list. That of a sealed segment is loaded for its first reader.
func currentTxns(s *Segment) (txnList, error) {
	s.mu.Lock()
	t, lost, sum := s.txns, s.txnsLost, s.summary.Load()
	s.mu.Unlock()
	if lost {
		return txnList{}, s.corruptf(".txnindex was corrupt")
	}
	if sum == nil || (len(t.recent) == 0 && t.stored() == sum.Txns) {
		return t, nil
	}

	t, err := loadTxns(s, sum.Txns, false)
	if err != nil {
		return txnList{}, err
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if s.summary.Load() == sum {
		s.txns = t
	}
	return t, nil
}

// abortedWriter implements aborted.Writer.
type abortedWriter struct {
	s    *Segment
	txns txnList
}

func (w *abortedWriter) Add(a AbortedTxn) {
	s := w.s
	w.txns.recent = append(w.txns.recent, a)
	if !w.txns.spillDue(s) {
		return
	}

	s.flush.Lock()
	defer s.flush.Unlock()
	s.mu.Lock()
	s.txnsLost = true
	s.mu.Unlock()

	s.flushed.unpublished = nil
	if !s.closed.Load() {
		w.txns.spill(s)
	}
}

// SetAborted replaces the list.
func (s *Segment) SetAborted(txns []AbortedTxn) error {
	w := abortedWriter{s: s, txns: txnList{recent: slices.Clone(txns)}}
	return w.Commit()
}

func (w *abortedWriter) Commit() error {
	s, txns := w.s, w.txns
	s.flush.Lock()
	defer s.flush.Unlock()
	if s.closed.Load() {
		return s.errorf("%w", ErrGone)
	}
	s.mu.Lock()
	s.txnsLost = false
	if sum := s.summary.Load(); sum == nil {
		s.txns = txns
		s.setFlushed(flushed{}) // the next flush writes the whole list
		s.mu.Unlock()
		if !s.sealed.Load() || !s.ready.Load() {
			return nil
		}
		if err := writeSealed(s); err != nil {
			return s.errorf("write indexes: %w", err)
		}
		return nil
	}
	s.mu.Unlock()
	if err := s.rewriteTxns(txns); err != nil {
		return s.errorf("rewrite .txnindex: %w", err)
	}
	return nil
}

// rewriteTxns writes a sealed segment's .txnindex and the summary that vouches for it.
func (s *Segment) rewriteTxns(txns txnList) error {
	sum := *s.summary.Load()
	if txns.len() == 0 && sum.Txns.N == 0 {
		return nil
	}
	var err error
	if sum.Txns, err = txns.write(indexFile{s: s, ext: extTxn}); err != nil {
		return err
	}
	f, err := s.fs.OpenFile(s.path(extRaft), os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err := f.WriteAt(sum.Encode(), 0); err != nil {
		return err
	}
	s.summary.Store(&sum)
	s.listing.note(s)
	return nil
}

// dropTxns drops those whose markers were cut off; the caller holds mu.
func (s *Segment) dropTxns(next kafkaproto.Offset) {
	if s.txns.truncate(s, next) != nil {
		s.txnsLost = true
	}
}
