package load

import (
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// unread is the part of a partition that a consuming load has yet to read.
type unread struct {
	next, end int64
	since     time.Time // of the last record, or else of the load's start
}

// remainder holds the partitions that have not been read to their end.
type remainder map[int32]unread

// advance takes the result of a poll.
func (rest remainder) advance(fetches kgo.Fetches, now time.Time) {
	fetches.EachPartition(func(p kgo.FetchTopicPartition) {
		u, found := rest[p.Partition]
		if !found || len(p.Records) == 0 {
			return
		}

		u.next = p.Records[len(p.Records)-1].Offset + 1
		u.since = now
		rest[p.Partition] = u
		if u.next >= u.end {
			delete(rest, p.Partition)
		}
	})
}

// addTo adds the unread offsets to a result.
func (rest remainder) addTo(r *Result, now time.Time) {
	for _, u := range rest {
		r.addOutstanding(u.end-u.next, now.Sub(u.since))
	}
}
