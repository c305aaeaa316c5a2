package acked

import (
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/history"
)

// position is the offset before which a group has finished with every record.
type position struct {
	history.Position
	share bool // a start offset, and not a committed offset
}

// Positions holds the positions of a group by partition. A group id can have both kinds.
type Positions = map[kafkaproto.PartitionID][]position

// reading is the result of reading one group's positions.
type reading struct {
	positions Positions
	err       error
}

// The reasons why deletion is blocked. All but reasonAuthor are about a group.
const (
	reasonNoPosition  = "it has no position (the group is unknown, has not started, or its offsets expired)"
	reasonPastEnd     = "its position is past the end of the log"
	reasonLost        = "its committed offset may be from before the log lost records"
	reasonAuthor      = "its author may not delete from the topic"
	reasonUnavailable = "its coordinator is unavailable"
)

type blocker struct{ group, reason string }

// logBounds is a partition as its leader sees it after the positions were read.
type logBounds struct {
	start, lastStable, highWatermark kafkaproto.Offset
	// cut returns the offset below which a group's position describes this log (K5).
	cut func(group string, p position) kafkaproto.Offset
}

// plan returns the new log start of a partition, and the groups that block all deletion from it.
func plan(id kafkaproto.PartitionID, log logBounds, groups []string, readings map[string]reading) (kafkaproto.Offset, []blocker) {
	if len(groups) == 0 || log.start >= log.lastStable {
		return log.start, nil
	}
	target := log.lastStable
	var blockers []blocker
	for _, group := range groups {
		r, read := readings[group]
		switch {
		case !read: // listed since the round began
			target = log.start
		case r.err != nil:
			blockers = append(blockers, blocker{group, reasonUnavailable})
		case len(r.positions[id]) == 0:
			blockers = append(blockers, blocker{group, reasonNoPosition})
		default:
			finished, reason := log.finishedBy(group, r.positions[id])
			if target = min(target, finished); reason != "" {
				blockers = append(blockers, blocker{group, reason})
			}
		}
	}
	if len(blockers) > 0 {
		return log.start, blockers
	}
	return max(target, log.start), nil
}

// finishedBy returns the offset before which a group has finished, or the reason why it blocks. The leader of a share
// partition repairs its position, so only a committed offset that the log has lost needs the operator.
func (log logBounds) finishedBy(group string, positions []position) (finished kafkaproto.Offset, reason string) {
	lowest := positions[0].Offset
	finished = lowest
	for _, p := range positions {
		cut := max(log.cut(group, p), min(p.Offset, log.start))
		if finished, lowest = min(finished, cut), min(lowest, p.Offset); cut < p.Offset && !p.share {
			reason = reasonLost
		}
	}
	if lowest > log.highWatermark {
		reason = reasonPastEnd
	}
	return finished, reason
}
