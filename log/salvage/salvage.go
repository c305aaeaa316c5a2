package salvage

import (
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/bucket"
)

// TermGap is how far a recovery raises the term. Clients and running brokers ignore a leader whose epoch is below one
// that they have seen, and the lost replicas may have held later elections.
const TermGap = 10_000

// Separates reports whether a recovery lies between an earlier and a later term of a partition.
func Separates(earlier, later uint64) bool { return later >= earlier+TermGap/2 }

// Bypassed reports whether a log in the term now has no trace of the recovery that led to the term asked. found is its
// highest term up to that one. It may have returned to records that the recovery gave up, so the end of found does not
// tell where the histories part.
func Bypassed(found, asked, now kafkaproto.LeaderEpoch) bool {
	return found >= 0 && found < asked && asked < now && Separates(uint64(found), uint64(asked)) && Separates(uint64(asked), uint64(now))
}

// MinTerm returns the lowest term of a recovered partition at a partition epoch. Every recovery raises that epoch, so the
// result exceeds the terms of earlier recoveries even if no copy of them is left. The cap leaves half of the 32-bit
// leader epochs for later elections.
func MinTerm(partitionEpoch int64) uint64 { return min(uint64(partitionEpoch)*TermGap, 1<<30) }

// Range is the offsets from Start up to, but not including, End.
type Range struct {
	Start kafkaproto.Offset `json:"start_offset"`
	End   kafkaproto.Offset `json:"end_offset"`
}

// Len returns the number of offsets.
func (r Range) Len() int64 { return max(int64(r.End-r.Start), 0) }

// Within returns the part of the range that lies between two offsets.
func (r Range) Within(start, end kafkaproto.Offset) Range {
	return Range{max(r.Start, start), min(r.End, end)}
}

// TermRange states that a term wrote a range of offsets. An empty range states only that the term had begun there.
type TermRange struct {
	Range
	Term uint64 `json:"term"`
}

// Copy describes what a directory holds of a partition.
type Copy struct {
	// ID has no topic id if the directory's partition.metadata is unreadable.
	ID kafkaproto.PartitionID `json:"id,omitzero"`
	// Directory is a name in the data directory, and Topic is the topic in that name. Both are empty if the directory is missing.
	Directory string `json:"directory,omitempty"`
	Topic     string `json:"topic,omitempty"`
	// Interrupted means that a recovery had begun to continue from this directory.
	Interrupted bool `json:"interrupted,omitempty"`
	// HasCuts means that log recovery has saved truncated bytes here. It cannot tell a torn tail from corruption above a
	// recovery point that a truncated journal has lowered.
	HasCuts bool `json:"has_cuts,omitempty"`
	// Runs are the ranges that can be read without a gap, in order. They include deleted records that are still on disk.
	Runs []Range `json:"runs,omitempty"`
	// Gaps are the offsets between two segments of a run. They may be lost segments, because an index that is missing or
	// rebuilt looks like the cleaner's.
	Gaps []Range `json:"gaps,omitempty"`
	// Sparse means that the batches of a segment show compaction.
	Sparse bool `json:"sparse,omitempty"`
	// Terms come from the readable batches, and JournalTerms from the journal. Both are in order.
	Terms        []TermRange `json:"terms,omitempty"`
	JournalTerms []TermRange `json:"journal_terms,omitempty"`
	// Rejected is a batch with a valid CRC and a leader epoch that the journal contradicts, or zero.
	Rejected TermRange `json:"-"`

	Replica uint64 `json:"replica,omitempty"`
	// Problem is empty if the log is intact.
	Problem string `json:"problem,omitempty"`
	// Start and End bound the longest run, without deleted records.
	Start kafkaproto.Offset `json:"start"`
	End   kafkaproto.Offset `json:"end"`
	// KnownStart and KnownEnd bound the records that the log is known to have held.
	KnownStart kafkaproto.Offset `json:"known_start"`
	KnownEnd   kafkaproto.Offset `json:"known_end"`
	// GuessedStart is the offset of the first segment if the directory may have lost its part of the journal, and otherwise 0.
	// A new journal has it as the log start, although earlier segments may be lost and not deleted.
	GuessedStart kafkaproto.Offset `json:"-"`
	// LastTerm is the term of the last usable entry, and Term is the highest term that the replica has seen.
	LastTerm uint64 `json:"last_term"`
	Term     uint64 `json:"term"`
	// Voters and Outgoing are the stored Raft configuration.
	Voters   []uint64 `json:"voters,omitempty"`
	Outgoing []uint64 `json:"outgoing,omitempty"`
	// Remote is the newest pointer to objects that the copy knows, committed or not.
	Remote bucket.Pointer `json:"remote,omitzero"`
	// Samples are the first batch of records of each term that begins at or after the end of a Tiered Remote.
	Samples []Sample `json:"samples,omitempty"`
}

// RunsBetweenGaps returns the runs as they are if the records of the gaps are lost.
func (c Copy) RunsBetweenGaps() (runs []Range) {
	for _, r := range c.Runs {
		for _, gap := range c.Gaps {
			if r.Start <= gap.Start && gap.End <= r.End {
				runs = append(runs, Range{r.Start, gap.Start})
				r.Start = gap.End
			}
		}
		runs = append(runs, r)
	}
	return runs
}

// Sample identifies a batch. Restored disks can use a term a second time, and only a batch tells the two apart.
type Sample struct {
	Offset kafkaproto.Offset `json:"offset"`
	CRC    uint32            `json:"crc"`
}

// Target describes the state in which a partition continues after an unclean recovery.
type Target struct {
	ID kafkaproto.PartitionID
	TP kafkaproto.TopicPartition
	// Replica becomes the only voter. It is 0 on a single-node broker.
	Replica uint64
	// Term is the lowest term to continue in.
	Term uint64
	// End is the next offset. If no run of the copy reaches it, the log continues empty.
	End kafkaproto.Offset
	// LastEpoch is the lowest leader epoch that the offset before End can have. Compaction may have left no batch that tells.
	LastEpoch kafkaproto.LeaderEpoch
	// Source is the Copy.Directory to continue from, and Start is the lowest offset to keep of it. Without Source, the
	// partition continues from its own directory and keeps its log start.
	Source string
	Start  kafkaproto.Offset
	// GapsAreLost means that a run of the source ends at each of its Copy.Gaps.
	GapsAreLost bool
	// Rest names the directory that receives the other records of the source. If it is empty, the store draws a name.
	Rest string
	// Append is the bytes of batches to add at End, in the same atomic step.
	Append []byte
	// Remote is the pointer to continue with. If it is Tiered, the log starts at LogStart, and the objects hold the
	// records before the local ones. Epochs is then empty, or a leader-epoch-checkpoint of the whole log.
	Remote   bucket.Pointer
	LogStart kafkaproto.Offset
	Epochs   string
}
