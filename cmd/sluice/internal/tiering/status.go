package tiering

import (
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/bucket"
)

// Status describes a tiered partition that this broker leads.
type Status struct {
	ID kafkaproto.PartitionID
	TP kafkaproto.TopicPartition
	// Pointer is the committed one. Pointer.Bytes is the remote size, and Pointer.End the uploaded end.
	Pointer              bucket.Pointer
	LogStart, LocalStart kafkaproto.Offset
	LocalBytes           int64
	// PendingBytes are not uploaded yet. PendingAge is the age of the oldest of them, or 0.
	PendingBytes int64
	PendingAge   time.Duration
	// LastUpload is when the newest manifest was written. It is zero until this leader has read or written one.
	LastUpload time.Time
	// Paused reports remote.log.copy.disable.
	Paused bool
	// Stale reports that compaction has overtaken the backup of a compacted topic.
	Stale bool
	// Stopped says why uploads need an operator, or is "".
	Stopped string
	// Failure is the error of the last attempt, or "" if it succeeded. The leader retries.
	Failure string
	// BadObjects are the keys of missing or corrupt objects that are not repaired.
	BadObjects []string
}

// Counters count this broker's requests since its start.
type Counters struct {
	CopyRequests, CopyBytes, CopyErrors int64 // puts of objects and manifests
	DeleteRequests, DeleteErrors        int64
	Merges, Renewals, Repairs           int64
}
