package api

import (
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/replica/engine"
)

// tieredOffset returns the offset for one of the special timestamps of object storage, or -1. Like Kafka, it returns
// the last uploaded offset and the next one only if a consumer at that isolation level could read it.
func tieredOffset(p *engine.Partition, timestamp int64, iso engine.Isolation) kafkaproto.Offset {
	l := p.Log()
	off := l.Remote().End - 1
	switch {
	case timestamp == listEarliestLocal:
		return l.LocalStart()
	case !l.Config().Tiering.Enabled:
		return -1
	case timestamp == listEarliestUpload:
		off = max(off+1, l.StartOffset())
	}
	if off >= p.Limit(iso) {
		return -1
	}
	return off
}
