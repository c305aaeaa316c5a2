package mirror

import (
	"maps"

	"github.com/sluicelog/sluice/kafkaproto"
)

// groupPosition is the offset at which a group continues in one partition.
type groupPosition struct {
	offset   int64
	metadata string
	writer   writer // of a local position
}

// positions is the positions of one group.
type positions map[kafkaproto.TopicPartition]groupPosition

// writer is what a stored position shows about its origin.
type writer int8

const (
	byUnknown    writer = iota // a commit without a leader epoch, below feature level 6
	byMirror                   // a commit with the mirror's mark
	byConsumer                 // a commit with a leader epoch, or the progress of a share group
	byUnmarked                 // any other commit: a client's, unless the mirror wrote it before feature level 6
	bySeekOrCopy               // a start offset that the group has not advanced
)

// copiedOffset is a group offset in the source, and the local offset that the mirror gave it.
type copiedOffset struct{ source, local int64 }

// positionPlan is how to bring the positions of a group up to date.
type positionPlan struct {
	changes positions
	// moves is true if a change concerns an offset, and not only its metadata or mark.
	moves bool
	// ahead is true if the group keeps a position to which it has read here. doubtful is true if it keeps one that the
	// mirror may have copied before the source's group was reset.
	ahead, doubtful bool
	copied          map[kafkaproto.TopicPartition]copiedOffset
}

// planPositions compares a group's positions with the source's (M4). last is what this broker remembers of its copies.
func planPositions(remote, local positions, ends offsets, last map[kafkaproto.TopicPartition]copiedOffset) positionPlan {
	plan := positionPlan{changes: make(positions), copied: make(map[kafkaproto.TopicPartition]copiedOffset)}
	maps.Copy(plan.copied, last)
	for tp, want := range remote {
		have, exists := local[tp]
		earlier, known := last[tp]
		next := copiedOffset{source: want.offset, local: min(want.offset, int64(ends[tp]))}
		if exists && have.offset > next.local {
			switch {
			case have.writer == byMirror, have.writer != byConsumer && known && have.offset == earlier.local:
			case have.writer == bySeekOrCopy && !known: // repeating records is safer than skipping them
			case have.writer == byUnknown && !known:
				plan.doubtful = true
				continue
			default:
				plan.ahead = true
				continue
			}
		}
		moves := !exists || have.offset != next.local
		if want.offset = next.local; moves || have.metadata != want.metadata || have.writer == byUnmarked {
			plan.changes[tp], plan.moves = want, plan.moves || moves
		}
		plan.copied[tp] = next
	}
	return plan
}
