package view

import (
	"errors"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/selector"
	"github.com/sluicelog/sluice/log/store"
)

// Stats count what the partitions of a view have looked through.
type Stats struct {
	Scanned, Matched atomic.Int64 // records
	Bytes            atomic.Int64 // of the source, as they are stored
	Errors           atomic.Int64 // records that could not be evaluated, and batches that could not be decoded
}

// Partition is the view of one partition. It may be used by many at once.
type Partition struct {
	log    *store.Log
	id     kafkaproto.PartitionID // of the view
	filter *selector.Filter
	stats  *Stats
	set    *Set
	needs  []need

	saving sync.Mutex // held while the state file is written; taken before mu
	mu     struct {
		sync.Mutex
		cache
		starts  checkpoints
		term    kafkaproto.LeaderEpoch // of the log when the cache was last validated
		loaded  bool
		changed bool // since it was written
	}
}

// Source is how far the source can be read now.
type Source struct{ HighWatermark, LastStable kafkaproto.Offset }

func (s Source) limit(readCommitted bool) kafkaproto.Offset {
	if readCommitted {
		return s.LastStable
	}
	return s.HighWatermark
}

// Query is one partition's part of a fetch.
type Query struct {
	Offset    kafkaproto.Offset
	Committed bool // read_committed
	MaxBytes  int
	MinOne    bool // the first batch is given whole, even above MaxBytes (KIP-74)
}

// Answer is what there is to read.
type Answer struct {
	Records []byte // whole batches, each with a record that the reader does not have
	Start   kafkaproto.Offset
	// HighWatermark and LastStable are the view's ends (V3). Who has nothing left to read stands at them, be he
	// where he may.
	HighWatermark, LastStable kafkaproto.Offset
	// Unfinished: nothing was found within the budget, and not everything was looked through. The next call
	// goes on from there.
	Unfinished bool
	// Pending is set with Unfinished if the next call needs records that are still being loaded.
	Pending *segment.PendingError
	// More: the budget ended behind these records, and others may follow at once.
	More bool
}

// Found is the answer to a lookup by time.
type Found = store.TimedOffset

// Fetch reads matches from an offset on. Any offset from the view's start to the source's end is valid. At a batch
// that cannot be decoded it fails with INVALID_RECORD, after earlier calls have returned the matches before it.
func (p *Partition) Fetch(q Query, src Source, b *Budget) (Answer, error) {
	p.begin(b)
	a := Answer{HighWatermark: src.HighWatermark, LastStable: src.LastStable}
	out := &output{max: q.MaxBytes, minOne: q.MinOne, from: q.Offset}
	err := p.read(q, src, b, out)
	a.Start = p.knownStart()
	cut := errors.Is(err, errBudget)
	if err != nil && !cut && !errors.Is(err, errFull) {
		return a, err
	}
	a.Records = out.buf
	if len(a.Records) == 0 && err == nil { // who has everything is at the end
		if q.Committed {
			a.LastStable = q.Offset
		} else {
			a.LastStable = min(q.Offset, src.LastStable)
		}
		if a.HighWatermark = q.Offset; !q.Committed || src.LastStable == src.HighWatermark {
			return a, nil
		}
		a.HighWatermark, err = p.upTo(false, src, b)
		a.HighWatermark = max(a.HighWatermark, q.Offset)
		return a, err
	}
	a.Unfinished, a.More = cut && len(a.Records) == 0, cut && len(a.Records) > 0
	if a.Unfinished {
		a.Pending = segment.AsPending(err)
	}
	if a.LastStable, err = p.upTo(true, src, b); err == nil {
		a.HighWatermark, err = p.upTo(false, src, b)
	}
	// The records just read may have been deleted or compacted since.
	a.HighWatermark = max(a.HighWatermark, out.behind)
	if q.Committed {
		a.LastStable = max(a.LastStable, out.behind)
	}
	a.LastStable = min(a.LastStable, a.HighWatermark)
	return a, err
}

// read checks the fetch offset and fills out.
func (p *Partition) read(q Query, src Source, b *Budget, out *output) error {
	for {
		s := p.scan(q.Committed, src, b, out)
		out.again = s.again
		if err := p.checkOffset(q.Offset, s.floor, b); err != nil {
			return err
		}
		if q.MaxBytes <= 0 && !q.MinOne {
			return errFull
		}
		_, err := s.over(q.Offset, s.limit)
		switch {
		case errors.Is(err, segment.ErrUnavailable) && len(out.buf) > 0: // the next call reports it
			return errBudget
		case !errors.Is(err, errOvertaken):
			return err
		case len(out.buf) > 0:
			return errFull
		}
	}
}

// checkOffset rejects a fetch offset that is out of range while the source starts at logStart.
func (p *Partition) checkOffset(off, logStart kafkaproto.Offset, b *Budget) error {
	end := p.log.EndOffset()
	outside := off < 0 || off > end
	if !outside && off < logStart {
		start, err := p.startAt(logStart, b)
		if err != nil {
			return err
		}
		outside = p.missed(off, start)
	}
	if outside {
		return kafkaproto.Faultf(kerr.OffsetOutOfRange, "offset %d of the view of %s is outside of [%d, %d]",
			off, p.log.TP(), p.knownStart(), end)
	}
	return nil
}

// upTo is the view's end, or while that is not known the source's, so that nobody takes himself to be at the
// end who is not.
func (p *Partition) upTo(readCommitted bool, src Source, b *Budget) (kafkaproto.Offset, error) {
	end, err := p.endAt(readCommitted, src, b)
	if errors.Is(err, errBudget) || errors.Is(err, segment.ErrUnavailable) {
		return src.limit(readCommitted), nil
	}
	return end, err
}

// End is the view's end for an isolation level. known is false when the budget was used up before.
func (p *Partition) End(readCommitted bool, src Source, b *Budget) (end kafkaproto.Offset, known bool, err error) {
	p.begin(b)
	end, err = p.endAt(readCommitted, src, b)
	if errors.Is(err, errBudget) {
		return 0, false, nil
	}
	return end, err == nil, err
}

// ErrUnfinished is the answer when a lookup took longer than its budget.
var ErrUnfinished = errors.New("the view scan timed out")
