package reader

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/memory"
	"github.com/sluicelog/sluice/log/internal/pace"
	"github.com/sluicelog/sluice/log/internal/segments"
)

// TimedOffset is the result of a lookup by time.
type TimedOffset struct {
	Offset    kafkaproto.Offset
	Timestamp int64
	Epoch     kafkaproto.LeaderEpoch
	Found     bool
}

var errNoMemory = kafkaproto.Faultf(kerr.RequestTimedOut, "%v", memory.ErrFull)

// visible is the offsets that a request may find.
type visible struct {
	start, limit kafkaproto.Offset
	request      context.Context // owns the memory, and ends the waits for it
}

func (s visible) has(off kafkaproto.Offset) bool { return s.start <= off && off < s.limit }

func (s visible) overlaps(info segments.Info) bool { return info.Next > s.start && info.Base < s.limit }

// OffsetForTime finds the first record below limit with a timestamp of at least ts.
func (r Reader) OffsetForTime(request context.Context, ts int64, limit kafkaproto.Offset) (TimedOffset, error) {
	v := r.List.View()
	var found TimedOffset
	if more, err := v.WalkRemote(r.start(), limit, ts, func(src segments.Source) (more bool, err error) {
		found, err = visible{r.start(), limit, request}.firstSince(src, ts)
		return !found.Found, err
	}); !more {
		return found, err
	}
	for i := range v.Len() {
		span := visible{r.start(), limit, request}
		if info := v.At(i).Info(); !span.overlaps(info) || info.MaxTimestamp < ts {
			continue
		}
		if t, err := span.firstSince(v.At(i), ts); err != nil || t.Found {
			return t, err
		}
	}
	return TimedOffset{}, nil
}

func (s visible) firstSince(src segments.Source, ts int64) (TimedOffset, error) {
	for from := s.start; ; {
		h, pos, found, err := src.FindTime(ts, from)
		if err != nil || !found || h.BaseOffset >= s.limit {
			return TimedOffset{}, err
		}
		t, err := s.firstInBatch(src, h, pos, func(r *batch.Record) bool { return r.Timestamp >= ts && s.has(r.Offset) })
		if err != nil || t.Found {
			return t, err
		}
		from = h.NextOffset()
	}
}

// firstInBatch returns the first record of the batch at pos that fits. An intact batch that cannot be decoded counts as
// one record.
func (s visible) firstInBatch(src segments.Source, h batch.Header, pos int64, fits func(*batch.Record) bool) (TimedOffset, error) {
	reserved, err := memory.Reads.ReserveFor(s.request, h.Size())
	if err != nil {
		return TimedOffset{}, errNoMemory
	}
	defer reserved.Release()
	b, err := src.Records().Batch(pos, nil)
	if err != nil {
		return TimedOffset{}, err
	}
	var t TimedOffset
	_, err = b.WalkFor(s.request, batch.ReadLimit(), func(r *batch.Record) (bool, error) {
		if !fits(r) {
			return true, nil
		}
		t = TimedOffset{Offset: r.Offset, Timestamp: r.Timestamp, Epoch: h.LeaderEpoch, Found: true}
		return false, nil
	})
	if errors.Is(err, memory.ErrFull) {
		return TimedOffset{}, errNoMemory
	}
	if err != nil && !kafkaproto.IsCorrupt(err) {
		whole := batch.Record{Offset: h.BaseOffset, Timestamp: h.MaxTimestamp}
		return TimedOffset{Offset: whole.Offset, Timestamp: whole.Timestamp, Epoch: h.LeaderEpoch, Found: fits(&whole)}, nil
	}
	return t, err
}

// MaxTimestamp finds the first record below limit with the largest timestamp.
func (r Reader) MaxTimestamp(request context.Context, limit kafkaproto.Offset) (TimedOffset, error) {
	span, v := visible{r.start(), limit, request}, r.List.View()
	// A summary can have the timestamp of a record before the log start, or of a batch that compaction has emptied.
	var outdated []segments.Info
	for {
		t, from, err := span.newestRecord(v, outdated)
		if err != nil || t.Found || from == nil || slices.Contains(outdated, *from) {
			return t, err
		}
		outdated = append(outdated, *from)
	}
}

// newestRecord trusts the summaries of all sources but the outdated ones. It also returns the summary of the source
// in which it has looked for the record.
func (s visible) newestRecord(v *segments.View, outdated []segments.Info) (TimedOffset, *segments.Info, error) {
	local, remote := newest{ts: -1}, newest{ts: -1}
	for i := range v.Len() {
		if err := local.consider(v.At(i), s, outdated); err != nil {
			return TimedOffset{}, nil, err
		}
	}
	// Objects come first and win a tie, unless their first record with that timestamp is local too.
	if _, err := v.WalkRemote(s.start, s.limit, max(local.ts, 0), func(src segments.Source) (bool, error) {
		return true, remote.consider(src, s, outdated)
	}); err != nil {
		return TimedOffset{}, nil, err
	}
	best := local
	if remote.ts >= local.ts && v.IsRemote(remote.at) {
		best = remote
	}
	if best.src == nil {
		return TimedOffset{}, nil, nil
	}
	pos, err := best.src.Records().Seek(best.at)
	if err != nil {
		return TimedOffset{}, nil, err
	}
	b, err := best.src.Records().Batch(pos, nil)
	if err != nil {
		return TimedOffset{}, nil, err
	}
	t, err := s.firstInBatch(best.src, b.Header(), pos, func(r *batch.Record) bool { return r.Timestamp == best.ts && s.has(r.Offset) })
	return t, &best.summary, err
}

// newest is the first source with the largest visible timestamp, and an offset in its first batch that has it.
type newest struct {
	src     segments.Source
	summary segments.Info
	ts      int64
	at      kafkaproto.Offset
}

func (n *newest) consider(src segments.Source, span visible, outdated []segments.Info) (err error) {
	info := src.Info()
	ts, at := info.MaxTimestamp, info.MaxTimestampAt
	if !span.overlaps(info) || ts <= n.ts {
		return nil
	}
	summary := segments.Info{Base: info.Base, MaxTimestamp: ts, MaxTimestampAt: at} // without what every append changes
	if !span.has(at) || slices.Contains(outdated, summary) {
		ts, at, err = span.largest(src)
	}
	if err == nil && ts > n.ts {
		*n = newest{src, summary, ts, at}
	}
	return err
}

// RemoteTimestamp implements store.Log.RemoteTimestamp.
func RemoteTimestamp(v *segments.View, off kafkaproto.Offset) (ts int64, remote bool) {
	if !v.IsRemote(off) {
		return -1, false
	}
	ts = v.NewestAround(off)
	if h, _, found, err := v.At(0).FindTime(0, off); err == nil && found && (ts < 0 || h.MaxTimestamp < ts) {
		ts = h.MaxTimestamp
	}
	return ts, true
}

// largest finds the largest visible timestamp of a source that is partly hidden. It walks the headers, and decodes
// only the batches that cross a bound.
func (s visible) largest(src segments.Source) (ts int64, at kafkaproto.Offset, err error) {
	ts = -1
	wanted := func(run segments.Info) bool {
		if s.has(run.Base) && s.has(run.Next-1) && run.MaxTimestamp > ts {
			ts, at = run.MaxTimestamp, run.MaxTimestampAt
		}
		return s.overlaps(run) && run.MaxTimestamp > ts
	}
	err = src.ScanHeaders(wanted, func(h batch.Header, pos int64) error {
		switch {
		case h.BaseOffset >= s.limit:
			return pace.ErrStop
		case h.LastOffset() < s.start || h.MaxTimestamp <= ts || h.Count == 0:
			return nil
		case s.has(h.BaseOffset) && s.has(h.LastOffset()):
			ts, at = h.MaxTimestamp, h.LastOffset()
			return nil
		}
		_, err := s.firstInBatch(src, h, pos, func(r *batch.Record) bool {
			if s.has(r.Offset) && r.Timestamp > ts {
				ts, at = r.Timestamp, r.Offset
			}
			return false
		})
		return err
	})
	if errors.Is(err, pace.ErrStop) {
		err = nil
	}
	return ts, at, err
}
