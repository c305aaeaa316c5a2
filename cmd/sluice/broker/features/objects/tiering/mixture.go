package tiering

import (
	"errors"
	"math"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/store"
)

// errMixture rejects a span that cannot join the objects in the bucket (T14). Only a renewal can upload it.
var errMixture = errors.New("this replica was compacted differently than the objects; " +
	"restore the object, or move the leadership to a replica that has the whole log")

// errCompacted rejects a rebuild (T10).
var errCompacted = errors.New("the lost manifest has compacted records, and deleted keys could return if it were rebuilt; " +
	"put it back, or let a replica that has the whole log lead and upload")

// otherRecords reports whether a copy of an object's offsets from an offset on has a size that the same records cannot have.
func otherRecords(o bucket.Object, from kafkaproto.Offset, bytes int64) bool {
	return !o.IsGap() && (bytes > o.Bytes || bytes < o.Bytes && from == o.Base)
}

// checkMixture returns errMixture if a span could separate a value from its tombstone.
func (p *partition) checkMixture(f *facts, s span) error {
	l := p.engine.Log()
	if f.state() != bucket.Tiered || s.whole && s.replaces == nil {
		return nil
	}
	if f.allLocal() && (s.from > f.logStart || s.whole) && l.Sources().View().CompactedAfter(s.from) > 0 {
		return errMixture
	}
	if s.replaces == nil {
		return nil
	}
	return checkReplacement(l, s)
}

// checkReplacement returns errMixture if the log has other records than the object that a span replaces.
func checkReplacement(l *store.Log, s span) error {
	var bytes int64
	for at := s.from; at < s.to; { // many aborted transactions end an upload early
		u, err := l.Uploadable(at, s.to, math.MaxInt64, nil)
		if err != nil || u.Next <= at {
			return err
		}
		at = u.Next
		bytes += u.Bytes
	}

	if otherRecords(*s.replaces, s.from, bytes) {
		return errMixture
	}
	return nil
}

// mixes reports whether whole objects cover a bad one, but with other records.
func mixes(bad bucket.Object, from kafkaproto.Offset, parts []part) bool {
	var bytes int64
	for _, p := range parts {
		if p.base != p.source.Base || p.next != p.source.Next {
			return false
		}
		bytes += p.source.Bytes
	}
	return complete(parts, from, bad.Next) && otherRecords(bad, from, bytes)
}
