package acked

import "github.com/sluicelog/sluice/kafkaproto"

// Positions holds, for each partition, the offset before which a group has finished with every record.
type Positions = map[kafkaproto.PartitionID]kafkaproto.Offset

// reading is the result of reading one group's positions.
type reading struct {
	positions Positions
	err       error
}

// The reasons why a group blocks deletion.
const (
	reasonNoPosition  = "it has no position (the group is unknown, has not started, or its offsets expired)"
	reasonPastEnd     = "its position is past the end of the log"
	reasonUnavailable = "its coordinator is unavailable"
)

type blocker struct{ group, reason string }

// logBounds is a partition as its leader sees it after the positions were read.
type logBounds struct{ start, lastStable, highWatermark kafkaproto.Offset }

// plan returns the new log start of a partition, and the groups that block all deletion from it.
func plan(id kafkaproto.PartitionID, log logBounds, groups []string, readings map[string]reading) (kafkaproto.Offset, []blocker) {
	if len(groups) == 0 || log.start >= log.lastStable {
		return log.start, nil
	}
	target := log.lastStable
	var blockers []blocker
	for _, group := range groups {
		r, read := readings[group]
		position, known := r.positions[id]
		switch {
		case !read: // listed since the round began
			target = log.start
		case r.err != nil:
			blockers = append(blockers, blocker{group, reasonUnavailable})
		case !known:
			blockers = append(blockers, blocker{group, reasonNoPosition})
		case position > log.highWatermark:
			blockers = append(blockers, blocker{group, reasonPastEnd})
		default:
			target = min(target, position)
		}
	}
	if len(blockers) > 0 {
		return log.start, blockers
	}
	return max(target, log.start), nil
}
