package transit

import (
	"context"
	"errors"
	"log/slog"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/jobs"
	"github.com/sluicelog/sluice/log/bucket"
)

type unlistable struct {
	bucket.Store
	err error
}

func (u unlistable) List(context.Context, string, func(bucket.Item) error) error { return u.err }

func TestSweeperReportsAFailedListing(t *testing.T) {
	always := func() bool { return true }
	o := &Options{
		Clock: clock.System, Logger: slog.New(slog.DiscardHandler), Jobs: jobs.NewTracker(clock.System),
		Active: always, InUse: always,
	}

	denied := errors.New("access denied")
	for _, err := range []error{denied, nil, errPageFull, bucket.ErrNotOwner} {
		s := &sweeper{Options: o, store: &meteredStore{store: unlistable{err: err}}}
		s.round(t.Context())
		if failures := o.Jobs.Failures(); (len(failures) > 0) != errors.Is(err, denied) {
			t.Errorf("after %v: %v", err, failures)
		}
	}
}
