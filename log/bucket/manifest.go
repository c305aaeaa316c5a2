package bucket

import (
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
)

// Manifest lists the objects of a partition. It has what a restore needs to continue the log without reading them.
type Manifest struct {
	Partition Partition
	Name      Name
	State     State
	WrittenMs int64
	// LogStart may lie inside the first object. End is the offset after the last one, also if all have expired.
	LogStart, End kafkaproto.Offset
	// Objects ascend without gaps.
	Objects []Object
	// Epochs ascend, and cover the offsets from LogStart to End.
	Epochs []Epoch
	// Crossing are the transactions that have records before End and their marker at or after it.
	Crossing []Crossing
}

// Object describes a data object.
type Object struct {
	Name Name
	// The object covers the offsets from Base to before Next. Compaction may have left some without a record.
	Base, Next kafkaproto.Offset
	// The batches take the first Bytes bytes, and the table the TableBytes after them. The rest is the key index: its
	// postings, and its filters in the last FilterBytes.
	Bytes, TableBytes, FilterBytes, Size int64
	// The CRC-32C of each section after the batches. The table has those of the batches.
	TableCRC, PostingsCRC, FilterCRC uint32
	// MaxTimestamp is -1 if no record has a timestamp. MaxTimestampAt is an offset in the first batch that has it.
	MaxTimestamp   int64
	MaxTimestampAt kafkaproto.Offset
	// FirstWrittenMs is the broker's time of the first upload of these records. WrittenMs is that of their last write
	// to the log, or a later time.
	FirstWrittenMs, WrittenMs int64
}

// Epoch is the first offset of a leader epoch.
type Epoch struct {
	Epoch kafkaproto.LeaderEpoch
	Start kafkaproto.Offset
}

// Crossing is a decided transaction whose marker is not uploaded yet.
type Crossing struct {
	Producer  kafkaproto.ProducerID
	Epoch     kafkaproto.ProducerEpoch
	First     kafkaproto.Offset
	Committed bool
	// Whole is true if a committed transaction is known to have no record at or after the end.
	Whole bool
}

// Split reports whether the transaction is committed, but may have records at or after the end. A log that continues at
// the end must abort it.
func (c Crossing) Split() bool { return c.Committed && !c.Whole }

// HasSplit reports whether a crossing transaction is split.
func (m *Manifest) HasSplit() bool { return slices.ContainsFunc(m.Crossing, Crossing.Split) }

// Pointer returns the pointer to m, whose encoding has the given CRC.
func (m *Manifest) Pointer(crc uint32) Pointer {
	p := Pointer{State: m.State, Manifest: m.Name, CRC: crc, Start: m.End, End: m.End, MaxTimestamp: -1}
	for _, o := range m.Objects {
		p.Start, p.Bytes, p.MaxTimestamp = min(p.Start, o.Base), p.Bytes+o.Bytes, max(p.MaxTimestamp, o.MaxTimestamp)
	}
	return p
}

// EpochBefore returns the leader epoch of the last uploaded offset below end, or 0.
func (m *Manifest) EpochBefore(end kafkaproto.Offset) (epoch kafkaproto.LeaderEpoch) {
	for _, e := range m.Epochs {
		if e.Start < end {
			epoch = e.Epoch
		}
	}
	return epoch
}
