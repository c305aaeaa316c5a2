package bucket

import "github.com/sluicelog/sluice/kafkaproto"

// Gap returns the entry for offsets that no known object has. Nothing is ever stored under its name, so readers treat it
// as a missing object. maxTimestamp must not be below that of any lost record.
func Gap(name Name, base, next kafkaproto.Offset, maxTimestamp, nowMs int64) Object {
	return Object{
		Name: name, Base: base, Next: next, Bytes: 1, TableBytes: 1, Size: 2, MaxTimestamp: maxTimestamp, MaxTimestampAt: base, WrittenMs: nowMs,
	}.MarkBad()
}

// IsGap reports whether Gap created the entry. No table is that small.
func (o Object) IsGap() bool { return o.TableBytes == 1 }

// MarkBad returns the entry of an object that a leader has found missing or corrupt.
func (o Object) MarkBad() Object {
	o.FirstWrittenMs = -1
	return o
}

// MarkedBad reports whether replicas must keep the object's records, and supply them for its replacement.
func (o Object) MarkedBad() bool { return o.FirstWrittenMs == -1 }
