package lookup

import (
	"errors"
	"fmt"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/batch"
)

// findOffset gives the record at an offset. When there is none the answer's Note says why.
func findOffset(l Log, q Question) (ask.Found, error) {
	off, uncommitted := *q.At, q.Uncommitted
	for n := 1; ; n++ {
		var f ask.Found
		limit := bounds(l, uncommitted, &f.Partition)
		var err error
		switch {
		case off < f.LogStart:
			f.Note = fmt.Sprintf("offset %d was deleted: the log starts at %d", off, f.LogStart)
		case off >= f.HighWatermark:
			f.Note = fmt.Sprintf("offset %d does not exist yet: the log ends at %d", off, f.HighWatermark)
		case off >= limit:
			f.Note = fmt.Sprintf("offset %d is not yet stable: a transaction that began at %d is open", off, limit)
		default:
			err = at(l, &q, &f)
		}
		if err == nil {
			f.Indexed = ask.AddRange(f.Indexed, ask.Range{From: off, To: off + 1})
			return f, nil
		}
		if !errors.Is(err, ErrMoved) || n == attempts {
			return ask.Found{}, err
		}
	}
}

func at(l Log, q *Question, f *ask.Found) error {
	off, uncommitted, noValue := *q.At, q.Uncommitted, q.NoValues
	segs, _, err := segmentsAround(l, off)
	if err != nil {
		return err
	}
	i := len(segs) - 1
	for i > 0 && segs[i].Base() > off {
		i--
	}
	f.Note = fmt.Sprintf("offset %d was compacted away", off)
	if i < 0 || off >= segs[i].Next() {
		return nil
	}
	pos, err := segs[i].Seek(off)
	if err == nil {
		err = q.needForBatch(segs[i], pos, 0)
	}
	if err != nil {
		return err
	}
	b, err := segs[i].Batch(pos, nil)
	if err != nil || b.BaseOffset() > off {
		return err
	}
	if b.IsControl() {
		f.Note = fmt.Sprintf("offset %d is the marker at the end of a transaction", off)
		return nil
	}
	if !uncommitted && b.IsTransactional() {
		aborted, err := l.Aborted(b)
		if err != nil {
			return err
		}
		if aborted {
			f.Note = fmt.Sprintf("offset %d belongs to a transaction that was aborted", off)
			return nil
		}
	}
	index := 0
	_, err = q.walk(b, l, func(r *batch.Record) (bool, error) {
		if r.Offset == off && len(f.Records) == 0 {
			if err := checkHeaders(r); err != nil {
				return false, err
			}
			if err := q.need(len(b) + copyBytes(r, noValue)); err != nil {
				return false, err
			}
			f.Note = ""
			f.Records = append(f.Records, record(b, r, noValue))
			f.Records[0].Location = locate(segs[i], pos, b, index)
		}
		index++
		return true, nil
	})
	if err != nil && !kafkaproto.IsCorrupt(err) {
		f.Records, f.Note, f.Skipped = nil, "", append(f.Skipped, unread(ask.Range{From: off, To: off + 1}, err))
		return nil
	}
	return err
}
