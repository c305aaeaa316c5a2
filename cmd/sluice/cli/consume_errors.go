package cli

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/internal/groupadmin"
	"github.com/sluicelog/sluice/cmd/sluice/internal/retry"
	"github.com/sluicelog/sluice/cmd/sluice/internal/service"
)

// rejoinWindow exceeds the client's longest backoff. Errors that are further apart belong to different outages.
const rejoinWindow = 8 * time.Second

// groupMetadataAge lets a group member find a new leader well within the default timeout.
const groupMetadataAge = 250 * time.Millisecond

// pollFailures decides which errors end a consumer. The client rejoins its group automatically, so a
// retriable error is fatal only once it has recurred for the timeout. The zero value tolerates no error.
type pollFailures struct {
	timeout     time.Duration
	group       string
	first, last time.Time
}

func (f *pollFailures) check(got kgo.Fetches) error {
	if got.NumRecords() > 0 {
		f.last = time.Time{}
	}
	for _, failure := range got.Errors() {
		err := failure.Err
		if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
			continue
		}
		now := time.Now()
		if now.Sub(f.last) > rejoinWindow {
			f.first = now
		}
		f.last = now
		rejoins := errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.IllegalGeneration)
		if !rejoins && !retry.Retriable(err) || now.Sub(f.first) >= f.timeout {
			return kafkaf("read "+cmp.Or(failure.Topic, "as a group member"), groupadmin.ExplainDenial(err, "Read", f.group), service.Unreadable(err))
		}
	}
	return nil
}
