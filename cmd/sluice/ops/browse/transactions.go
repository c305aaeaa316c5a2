package browse

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
)

// HeldRange is a range after the last stable offset, which read_committed consumers cannot read yet.
type HeldRange struct {
	Partition ops.Partition
	From, To  int64
	// End is the high watermark. A transaction whose marker is not below it counts as open.
	End int64

	next      int64
	open      map[kafkaproto.ProducerID]bool // the producers with undecided records in the range
	committed bool
}

// HasCommitted reports whether the range has a record without a transaction, or of a committed one.
// After an error, another call continues the search.
func (h *HeldRange) HasCommitted(ctx context.Context, c *ops.Client) (bool, error) {
	if h.open == nil {
		h.next = h.From
		h.open = map[kafkaproto.ProducerID]bool{}
	}

	return ops.Get(ctx, c, func(c *ops.Client) (bool, error) {
		details, err := c.Topics(ctx, h.Partition.Topic)
		if err != nil {
			return false, err
		}
		topic := details[0]
		leader := topic.Partitions[h.Partition.Number].Leader
		if leader < 0 {
			return false, kerr.LeaderNotAvailable
		}

		f := fetcher{leader: c.Broker(int(leader)), topic: topic.Topic, topicID: topic.ID, partition: h.Partition.Number, uncommitted: true}
		for err == nil && !h.committed && h.next < h.End && (h.next < h.To || h.HasOpen()) {
			h.next, err = f.fetch(ctx, h.next, h.End, func(r *batch.Record, marker string) bool {
				h.note(f.current, int64(r.Offset), marker)
				return !h.committed
			})
		}
		return h.committed, err
	})
}

// HasOpen reports whether HasCommitted has found a record of an open transaction.
func (h *HeldRange) HasOpen() bool { return len(h.open) > 0 }

func (h *HeldRange) note(header batch.Header, offset int64, marker string) {
	switch {
	case marker != "":
		h.committed = h.open[header.ProducerID] && marker == batch.Commit.String()
		delete(h.open, header.ProducerID)
	case offset >= h.To:
	case header.IsTransactional():
		h.open[header.ProducerID] = true
	default:
		h.committed = true
	}
}

// Outcomes is what a read_committed consumer reads from an offset on.
type Outcomes struct {
	// Committed has the offsets of the committed records below Decided. The other records there are aborted or deleted.
	Committed map[int64]bool
	Decided   int64
}

// ReadOutcomes reads at most limit committed records. Decided exceeds from unless an open transaction holds it back.
func ReadOutcomes(ctx context.Context, c *ops.Client, p ops.Partition, from int64, limit int) (Outcomes, error) {
	page, err := Read(ctx, c, Query{Topic: p.Topic, Partitions: []int32{p.Number}, After: Cursor{p.Number: from}, Limit: limit})
	if err != nil {
		return Outcomes{}, err
	}

	found := Outcomes{Committed: map[int64]bool{}, Decided: page.Ends[p.Number]}
	if next, more := page.Next[p.Number]; more {
		found.Decided = next
	}
	for _, r := range page.Records {
		found.Committed[int64(r.ID.Offset)] = true
	}
	return found, nil
}
