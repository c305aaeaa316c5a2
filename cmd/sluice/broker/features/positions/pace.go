package positions

import (
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
)

// position identifies a group's offset in a partition.
type position struct {
	group string
	id    kafkaproto.PartitionID
}

// sample is a committed offset and the log end, at a monotonic time.
type sample struct {
	at          time.Duration
	offset, end kafkaproto.Offset
}

// pace follows a position that has lag. Its rates count from older, which is up to two windows ago.
type pace struct{ older, newer, last sample }

// paces has the positions that had lag in the last round.
type paces map[position]pace

// rates are in offsets per second.
type rates struct{ read, written float64 }

// advance adds a sample. behind is false while the group has read all that the log had at the previous one.
func (p pace) advance(now sample, window time.Duration) (next pace, r rates, behind bool) {
	if p == (pace{}) || now.offset < p.last.offset || now.end < p.last.end || now.at <= p.last.at {
		return pace{older: now, newer: now, last: now}, rates{}, false
	}

	seconds := (now.at - p.older.at).Seconds()
	r = rates{read: float64(now.offset-p.older.offset) / seconds, written: float64(now.end-p.older.end) / seconds}
	behind = now.offset < p.last.end

	p.last = now
	if now.at-p.newer.at >= window {
		p.older, p.newer = p.newer, now
	}
	return p, r, behind
}
