package mirror

import (
	"maps"

	"github.com/sluicelog/sluice/cmd/sluice/calls/finished"
	"github.com/sluicelog/sluice/kafkaproto"
)

// groupPosition is the offset at which a group continues in one partition.
type groupPosition struct {
	offset   int64
	metadata string
	writer   writer // of a local position
	doubted  bool   // as in groupstore.Position
}

// positions is the positions of one group.
type positions map[kafkaproto.TopicPartition]groupPosition

// writer is what a stored position shows about its origin.
type writer int8

const (
	byUnknown     writer = iota // a commit without a leader epoch, below feature level 6
	byMirror                    // a commit or start offset with the mirror's mark
	byConsumer                  // a commit with a leader epoch, or the progress of a share group
	byUnmarked                  // a share group's seek, or any other commit: a client's, unless the mirror wrote it before feature level 6
	bySeekOrCopy                // a start offset that the group has not advanced, below feature level 6
	byStartOrCopy               // the same without a mark at level 6: from the group's reset policy, or from before that level
)

// copiedOffset is a group offset in the source, and the local offset that the mirror gave it.
type copiedOffset struct{ source, local int64 }

// positionPlan is how to bring the positions of a group up to date.
type positionPlan struct {
	changes positions
	// moves is true if a change concerns an offset, and not only its metadata or mark.
	moves bool
	// ahead has the positions that a client set here and that are past the source's. The group keeps them.
	ahead positions
	// doubtful is true if it keeps one that the mirror may have copied before the source's group was reset.
	doubtful bool
	copied   map[kafkaproto.TopicPartition]copiedOffset
}

// planPositions compares a group's positions with the source's (M4). last is what this broker remembers of its copies.
func planPositions(remote, local positions, ends offsets, last map[kafkaproto.TopicPartition]copiedOffset) positionPlan {
	plan := positionPlan{changes: make(positions), ahead: make(positions), copied: make(map[kafkaproto.TopicPartition]copiedOffset)}
	maps.Copy(plan.copied, last)
	for tp, want := range remote {
		have, exists := local[tp]
		earlier, known := last[tp]
		next := copiedOffset{source: want.offset}
		next.local, want.metadata = finished.Cut(want.offset, want.metadata, int64(ends[tp]))
		if exists && have.offset > next.local {
			switch {
			case have.writer == byMirror, have.writer != byConsumer && known && have.offset == earlier.local:
			case (have.writer == bySeekOrCopy || have.writer == byStartOrCopy) && !known: // repeating records is safer than skipping them
			case have.writer == byUnknown && !known:
				plan.doubtful = true
				continue
			default:
				if have.offset > want.offset {
					plan.ahead[tp] = have
				}
				continue
			}
		}
		moves := !exists || have.offset != next.local
		differs := have.metadata != want.metadata || have.doubted != want.doubted
		if want.offset = next.local; moves || differs || have.writer == byUnmarked || have.writer == byStartOrCopy {
			plan.changes[tp], plan.moves = want, plan.moves || moves
		}
		plan.copied[tp] = next
	}
	return plan
}

// unmatched returns a group's positions in copied partitions for which the source has none: those that the mirror
// wrote, and those of clients. The latter count only if the source knows the group, which otherwise is a local one.
func unmatched(remote, local positions, ends offsets, knownToSource bool) (stale, ahead positions) {
	stale, ahead = make(positions), make(positions)
	for tp, have := range local {
		_, copied := ends[tp]
		switch _, matched := remote[tp]; {
		case matched || !copied:
		case have.writer == byMirror:
			stale[tp] = have
		case knownToSource:
			ahead[tp] = have
		}
	}
	return stale, ahead
}
