package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groupadmin"
	"github.com/sluicelog/sluice/cmd/sluice/ops/retry"
)

// rejoinWindow exceeds the client's longest backoff. Errors that are further apart belong to different outages.
const rejoinWindow = 8 * time.Second

// storageWindow exceeds the time in which a broker gives up on a hung object store.
const storageWindow = 30 * time.Second

// failurePause follows a poll that has only errors. The client does not back off from the errors that it reports.
const failurePause = 200 * time.Millisecond

// groupMetadataAge lets a group member find a new leader well within the default timeout.
const groupMetadataAge = 250 * time.Millisecond

// pollFailures decides which errors end a consumer. The client rejoins its group automatically, so a
// retriable error is fatal only once it has recurred for the timeout. The zero value tolerates no error.
type pollFailures struct {
	timeout     time.Duration
	group       string
	first, last time.Time

	// follows is set if the consumer has no end. It then outlasts a failure of a partition's storage.
	follows    bool
	say        func(format string, args ...any)
	unreadable map[ops.Partition]outage
}

// outage is the time during which a partition has returned KAFKA_STORAGE_ERROR and no record.
type outage struct{ first, last time.Time }

func (e *env) newPollFailures(o *consumeFlags) pollFailures {
	return pollFailures{timeout: e.timeout, group: o.group, follows: !o.offsets.Bounded && o.count == 0, say: e.say}
}

// checkStorage reports the start of a partition's outage, and fails once that has lasted for the timeout.
func (f *pollFailures) checkStorage(failure kgo.FetchError) error {
	p, now := ops.Partition{Topic: failure.Topic, Number: failure.Partition}, time.Now()
	err := kafkaf(fmt.Sprintf("read %s/%d", p.Topic, p.Number), failure.Err, ops.Unreadable(failure.Err))
	o := f.unreadable[p]
	if now.Sub(o.last) > storageWindow {
		o.first = now
		f.say("%v; retrying", err)
	}
	if f.unreadable == nil {
		f.unreadable = make(map[ops.Partition]outage)
	}
	if f.unreadable[p] = (outage{o.first, now}); f.follows || now.Sub(o.first) < f.timeout {
		return nil
	}
	return err
}

func (f *pollFailures) check(got kgo.Fetches) error {
	if got.NumRecords() > 0 {
		f.last = time.Time{}
	}
	got.EachPartition(func(t kgo.FetchTopicPartition) {
		if len(t.Records) > 0 {
			delete(f.unreadable, ops.Partition{Topic: t.Topic, Number: t.Partition})
		}
	})
	pause := false
	for _, failure := range got.Errors() {
		err := failure.Err
		if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
			continue
		}
		pause = got.NumRecords() == 0
		if failure.Topic != "" && errors.Is(err, kerr.KafkaStorageError) {
			if err := f.checkStorage(failure); err != nil {
				return err
			}
		}
		if failure.Topic != "" && kerr.IsRetriable(err) && !errors.Is(err, kerr.UnknownTopicID) { // such as an election
			continue
		}
		now := time.Now()
		if now.Sub(f.last) > rejoinWindow {
			f.first = now
		}
		f.last = now
		rejoins := errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.IllegalGeneration)
		if !rejoins && !retry.Retriable(err) || now.Sub(f.first) >= f.timeout {
			return kafkaf("read "+cmp.Or(failure.Topic, "as a group member"), groupadmin.ExplainDenial(err, "Read", f.group), ops.Unreadable(err))
		}
	}
	if pause {
		time.Sleep(failurePause)
	}
	return nil
}
