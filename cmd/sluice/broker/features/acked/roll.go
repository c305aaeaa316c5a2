package acked

import (
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
)

// The log removes only whole segments. A busy queue is never empty, so its active segment would keep deleted
// records on disk until it reaches segment.bytes. Each replica therefore rolls earlier.
const (
	rollAge   = time.Minute
	rollBytes = 16 << 20
)

// tinyBytes is the size below which a partition is not rolled on a full disk. The files of the roll and of the deletion
// would take more blocks than its records do.
const tinyBytes = 32 << 10

// lastRoll records when this package last rolled a replica's segment.
type lastRoll struct {
	at  time.Duration // by the monotonic clock
	end kafkaproto.Offset
}

// due reports whether to roll again. The log start must have passed the previous roll, so a backlog does not
// fragment into small segments. An empty log needs no roll: the store removes its active segment.
func (l lastRoll) due(now time.Duration, start, end kafkaproto.Offset, size int64) bool {
	return l.end < start && start < end && (size >= rollBytes || now-l.at >= rollAge)
}
