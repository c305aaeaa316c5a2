package cli

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/internal/service/browse"
)

// transactionPollInterval is the pause between two looks at an open transaction.
const transactionPollInterval = 50 * time.Millisecond

// requireCommitted fails if a poll has a record of an aborted transaction, or of one that stays open for the timeout.
// The command cannot ask for an isolation level, because that is a setting of the whole share group.
func (r *shareReader) requireCommitted(c *client, got kgo.Fetches) error {
	unconfirmed := map[string]map[int32][]int64{}
	for rec := range got.RecordsAll() {
		if !rec.Attrs.IsTransactional() {
			continue
		}
		if unconfirmed[rec.Topic] == nil {
			unconfirmed[rec.Topic] = map[int32][]int64{}
		}
		unconfirmed[rec.Topic][rec.Partition] = append(unconfirmed[rec.Topic][rec.Partition], rec.Offset)
	}

	for topic, partitions := range unconfirmed {
		for partition, offsets := range partitions {
			slices.Sort(offsets)
			if err := r.awaitCommit(c, topic, partition, offsets); err != nil {
				return err
			}
		}
	}
	return nil
}

// awaitCommit looks for each of the ascending offsets among the committed records of a partition.
func (r *shareReader) awaitCommit(c *client, topic string, partition int32, offsets []int64) error {
	deadline := time.Now().Add(r.e.timeout)
	for len(offsets) > 0 {
		ctx, cancel := context.WithTimeout(r.e.ctx, r.e.timeout)
		page, err := browse.Read(ctx, c.service(), browse.Query{
			Topic: topic, Partitions: []int32{partition}, After: browse.Cursor{partition: offsets[0]}, Limit: len(offsets),
		})
		cancel()
		if err != nil {
			return err
		}

		sought := len(offsets)
		for _, rec := range page.Records {
			if len(offsets) > 0 && int64(rec.ID.Offset) == offsets[0] {
				offsets = offsets[1:]
			}
		}
		if len(offsets) < sought {
			continue
		}

		aborted := len(page.Records) > 0 || (!page.Unfinished && page.Ends[partition] > offsets[0])
		if aborted || time.Now().After(deadline) || !pause(r.e.ctx, transactionPollInterval) {
			return failf(exitConflict, "the group has received %s/%d@%d, whose transaction is aborted or open; add --read-uncommitted, or run: "+
				"sluice config set group %s share.isolation.level=read_committed", topic, partition, offsets[0], shellArg(r.o.group))
		}
	}
	return nil
}
