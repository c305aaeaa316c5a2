package cli

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/cli/internal/worker"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/browse"
)

// A member of a share group cannot ask for an isolation level, because that is a setting of the whole group.
// In Kafka and before release 0.14 its default is read_uncommitted. On those brokers, the commands therefore look up the
// outcome of each record of a transaction.

// The pause between two looks at an open transaction doubles within these bounds.
const (
	firstTransactionPause = 20 * time.Millisecond
	lastTransactionPause  = time.Second
)

// deliversAborted reports whether a share group may read uncommitted records, although nobody has chosen that.
// It is true if the user cannot see the group's settings.
func deliversAborted(group kadm.ResourceConfig) bool {
	return !slices.ContainsFunc(group.Configs, func(s kadm.Config) bool {
		return s.Key == "share.isolation.level" && (s.MaybeValue() == "read_committed" || s.Source != kmsg.ConfigSourceDefaultConfig)
	})
}

// awaitOutcomes waits until the outcome of a record is known, and returns it with those of the following records.
// If ctx ends first, the result does not include the record.
func (e *env) awaitOutcomes(ctx context.Context, c *client, rec *kgo.Record, limit int) (browse.Outcomes, error) {
	partition := ops.Partition{Topic: rec.Topic, Number: rec.Partition}
	for wait := firstTransactionPause; ; wait = min(2*wait, lastTransactionPause) {
		var found browse.Outcomes
		err := e.timed(func(ctx context.Context) (err error) {
			found, err = browse.ReadOutcomes(ctx, c.service(), partition, rec.Offset, limit)
			return err
		})
		if err != nil || found.Decided > rec.Offset || !pause(ctx, wait) {
			return found, err
		}
	}
}

// abortedRecords returns those records of a poll whose transactions are aborted. It fails if one stays open for the timeout.
func (r *shareReader) abortedRecords(c *client, got kgo.Fetches) (map[*kgo.Record]bool, error) {
	records := slices.DeleteFunc(got.Records(), func(rec *kgo.Record) bool { return !rec.Attrs.IsTransactional() })
	slices.SortFunc(records, func(a, b *kgo.Record) int { return cmp.Compare(a.Offset, b.Offset) })

	ctx, cancel := context.WithTimeout(r.e.ctx, r.e.timeout)
	defer cancel()

	aborted := map[*kgo.Record]bool{}
	known := map[ops.Partition]browse.Outcomes{}
	for i, rec := range records {
		k := ops.Partition{Topic: rec.Topic, Number: rec.Partition}
		if known[k].Decided <= rec.Offset {
			var err error
			if known[k], err = r.e.awaitOutcomes(ctx, c, rec, len(records)-i); err != nil {
				return nil, err
			}
		}

		if known[k].Decided <= rec.Offset {
			return nil, failf(exitConflict, "the group has received %s/%d@%d, which an open transaction holds back; add --read-uncommitted, or run: "+
				"sluice config set group %s share.isolation.level=read_committed", k.Topic, k.Number, rec.Offset, shellArg(r.o.group))
		}
		if !known[k].Committed[rec.Offset] {
			aborted[rec] = true
		}
	}
	return aborted, nil
}

// committedJobs returns a worker's Admit, which waits for a job's transaction, and passes over an aborted job.
func (e *env) committedJobs(c *client, group string) func(context.Context, worker.Job) (bool, error) {
	var told sync.Once
	return func(ctx context.Context, j worker.Job) (bool, error) {
		if !j.Attrs.IsTransactional() {
			return true, nil
		}

		found, err := e.awaitOutcomes(ctx, c, j.Record, 1)
		for codeOf(err) == exitUnreachable && pause(ctx, lastTransactionPause) { // A release would use up a delivery.
			found, err = e.awaitOutcomes(ctx, c, j.Record, 1)
		}
		if err != nil || found.Decided <= j.Offset {
			return false, cmp.Or(context.Cause(ctx), err)
		}

		if !found.Committed[j.Offset] {
			told.Do(func() {
				e.warnIfHeard("aborted jobs, such as %s, are accepted without being run; to have the brokers omit them, run: "+
					"sluice config set group %s share.isolation.level=read_committed", j, shellArg(group))
			})
		}
		return found.Committed[j.Offset], nil
	}
}
