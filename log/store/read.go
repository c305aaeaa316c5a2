package store

import (
	"context"
	"errors"
	"fmt"
	"sort"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/internal/pace"
	"github.com/sluicelog/sluice/log/internal/reader"
	"github.com/sluicelog/sluice/log/internal/segments"
	"github.com/sluicelog/sluice/log/producer"
	"github.com/sluicelog/sluice/log/segment"
)

// Range is whole batches in one segment file. Release must be called once; of an empty range it
// need not be.
type Range = segment.Range

// AbortedTxn is an aborted transaction that a read_committed reader must skip.
type AbortedTxn struct {
	ProducerID  kafkaproto.ProducerID
	FirstOffset kafkaproto.Offset
}

// TimedOffset is the answer to a lookup by time.
type TimedOffset struct {
	Offset    kafkaproto.Offset
	Timestamp int64
	Epoch     kafkaproto.LeaderEpoch
	Found     bool
}

// findSegment is the local segment that holds off, or would: the last one that begins at or before it.
func findSegment(segs []*segment.Segment, off kafkaproto.Offset) *segment.Segment {
	if i := segmentAt(segs, off); i >= 0 {
		return segs[i]
	}
	return nil
}

func segmentAt(segs []*segment.Segment, off kafkaproto.Offset) int {
	return sort.Search(len(segs), func(i int) bool { return segs[i].BaseOffset() > off }) - 1
}

func (l *Log) reader() reader.Reader {
	return reader.Reader{List: &l.list, Start: &l.start, LastAborted: &l.lastAborted}
}

// retryRead calls read until it succeeds or fails for a reason that the log cannot remove.
func retryRead[T any](l *Log, read func() (T, error)) (T, error) {
	var none T
	for rebuilt := (*segment.Segment)(nil); ; {
		result, err := read()
		if err == nil {
			return result, nil
		}
		if corrupt, ok := errors.AsType[*segments.AbortedListError](err); ok && corrupt.Segment != rebuilt {
			if err = repairAborted(l, corrupt.Segment); err == nil {
				rebuilt = corrupt.Segment
				continue
			}
		}
		if !errors.Is(err, segment.ErrGone) {
			return none, l.readFailed(err)
		}
		// The segment was replaced or deleted, so the list has changed or soon will. That of a closed log stays.
		if err := l.Offline(); err != nil {
			return none, err
		}
	}
}

// Read finds the bytes of whole batches from off on, at most maxBytes and never at or above limit,
// all in one segment. With minOne the first batch is given whole even when it is larger. The range
// may be empty. Range.Next is where to read on: it may lie behind a hole that compaction left.
//
// Like every read for a client, it can fail with a segment.PendingError or segment.ErrUnavailable if the records are
// not on this disk.
func (l *Log) Read(off kafkaproto.Offset, maxBytes int, limit kafkaproto.Offset,
	minOne bool) (Range, error) {
	if err := l.unreadable(); err != nil {
		return Range{}, err
	}
	start, end := l.StartOffset(), l.EndOffset()
	if off < start || off > end {
		return Range{}, kafkaproto.Faultf(kerr.OffsetOutOfRange,
			"offset %d of %s is outside of [%d, %d]", off, l.tp, start, end)
	}
	l.noteRead(off)
	r, err := retryRead(l, func() (Range, error) { return reader.Read(l.list.View(), off, min(limit, end), maxBytes, minOne) })
	if !l.config.Load().Internal { // A coordinator loads on a goroutine that other groups' heartbeats and commits need.
		prefetch(l.store.priority, &r)
	}
	return r, err
}

// ReadEntries is Read for peers: it finds the bytes of raft's entries from the batch at off on, which may
// lie below the log start while they are in raft's window. The caller holds what it reads against the
// entries' descriptors: a truncation, or the cleaner, may have been there.
func (l *Log) ReadEntries(off kafkaproto.Offset, maxBytes int, limit kafkaproto.Offset) (Range, error) {
	if err := l.unreadable(); err != nil {
		return Range{}, err
	}
	limit = min(limit, l.EndOffset())
	return retryRead(l, func() (Range, error) { return reader.Read(l.list.View().OnlyLocal(), off, limit, maxBytes, true) })
}

// unreadable is why nothing can be read. A log that failed to write still gives what it has.
func (l *Log) unreadable() error {
	err := l.Offline()
	if err == nil || errors.Is(err, segment.ErrBroken) {
		return nil
	}
	return err
}

// readFailed takes the log offline when what was read is damaged (G18).
func (l *Log) readFailed(err error) error {
	err = fmt.Errorf("read %s: %w", l.tp, err)
	if kafkaproto.IsCorrupt(err) {
		l.goOffline(err)
	}
	return err
}

// LastStable is the last stable offset below the high watermark hw (row 24). As in Kafka it is not below the log
// start, where a reader would be sent to find nothing, when that has moved over an open transaction.
func (l *Log) LastStable(hw kafkaproto.Offset) kafkaproto.Offset {
	return min(hw, max(kafkaproto.Offset(l.openTxn.Load()), l.StartOffset()))
}

// Aborted lists the aborted transactions that a reader of [from, to) must know (row 25): every one
// that ends at or behind from and begins before to, by where they begin. Some clients walk the list beside the
// records, so that it must not be in the order of the markers.
func (l *Log) Aborted(from, to kafkaproto.Offset) ([]AbortedTxn, error) {
	list, err := retryRead(l, func() ([]segment.AbortedTxn, error) { return l.reader().Aborted(from, to) })
	if len(list) == 0 {
		return nil, err
	}
	out := make([]AbortedTxn, len(list))
	for i, a := range list {
		out[i] = AbortedTxn{ProducerID: a.ProducerID, FirstOffset: a.FirstOffset}
	}
	return out, nil
}

// RemoteTimestamp reports whether the record at off is only in object storage. If so, it returns a timestamp of that
// record or a later one, as early as is known without a download, or -1. Metrics use it in place of a read.
func (l *Log) RemoteTimestamp(off kafkaproto.Offset) (ts int64, remote bool) {
	return reader.RemoteTimestamp(l.list.View(), off)
}

// errStop ends a scan early.
var errStop = pace.ErrStop

// TimeSearch searches a log for a request, which owns the memory and ends the waits for it.
type TimeSearch struct {
	Log     *Log
	Request context.Context
}

// OffsetForTime finds the first record below limit with a timestamp of at least ts, exact to the record (row 37).
func (s TimeSearch) OffsetForTime(ts int64, limit kafkaproto.Offset) (TimedOffset, error) {
	t, err := retryRead(s.Log, func() (reader.TimedOffset, error) { return s.Log.reader().OffsetForTime(s.Request, ts, limit) })
	return TimedOffset(t), err
}

// MaxTimestamp finds the first record below limit with the largest timestamp (row 36, -3).
func (s TimeSearch) MaxTimestamp(limit kafkaproto.Offset) (TimedOffset, error) {
	t, err := retryRead(s.Log, func() (reader.TimedOffset, error) { return s.Log.reader().MaxTimestamp(s.Request, limit) })
	return TimedOffset(t), err
}

// ExcuseProducer lets an unknown producer begin at any sequence, because one of its batches has failed permanently.
func (l *Log) ExcuseProducer(id kafkaproto.ProducerID) {
	l.prod.Lock()
	defer l.prod.Unlock()
	l.prod.state.Excuse(id)
}

// Producers lists the producers known, as DescribeProducers shows them.
func (l *Log) Producers() []producer.Info {
	l.prod.Lock()
	state := l.prod.state.Clone()
	l.prod.Unlock()
	return state.Producers()
}

// CheckProducer tells what Append would have against a producer's batch, and changes nothing.
func (l *Log) CheckProducer(p producer.Batch, o producer.CheckOptions) error {
	_, _, err := l.checkProducer(p, &AppendOptions{Producer: o})
	return err
}

// BeginVerification notes that the coordinator is asked about a transactional batch (row 19).
func (l *Log) BeginVerification(p producer.Batch, epochBumps bool, nowMs int64) producer.Guard {
	l.prod.Lock()
	defer l.prod.Unlock()
	return l.prod.state.BeginVerification(p, epochBumps, max(nowMs, l.store.steady.Millis()))
}

// segmentOwner receives the read errors of ranges that have left the log.
type segmentOwner struct{ l *Log }

func (o segmentOwner) Unreadable(err error) { _ = o.l.readFailed(err) }

func (o segmentOwner) Holds(seg *segment.Segment) bool {
	return findSegment(o.l.list.Local(), seg.BaseOffset()) == seg
}
