package assembly

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

const (
	// settingsLeaseLength bounds the age of the settings by which a broker of a cluster deletes records.
	// A renewal takes a few round trips, so at 150 ms it ends long before the lease does.
	settingsLeaseLength = 3 * time.Second
	settingsRenewal     = time.Second
	// settingsStaleAfter keeps an election of the controller from counting as a problem.
	settingsStaleAfter = 12 * time.Second
)

// settingsLease closes the gate unless the controller has lately confirmed that this broker's metadata is complete. The
// lease of users and ACLs reads the same confirmations.
type settingsLease struct {
	host.Quiet
	clock clock.Clock
	tasks *task.Group
	node  kafkaproto.NodeID

	confirmed    atomic.Pointer[renewal] // the successful one that began last
	failingSince atomic.Pointer[time.Duration]
}

type renewal struct {
	clock.Lease
	began time.Duration // monotonic
}

func (l *settingsLease) last() clock.Lease {
	if r := l.confirmed.Load(); r != nil {
		return r.Lease
	}
	return clock.Lease{}
}

func (l *settingsLease) current() bool { return l.last().Valid() }

// confirm also takes a response that the loop has stopped waiting for, because the lease of the ACLs may be longer.
func (l *settingsLease) confirm(r *renewal) {
	if old := l.confirmed.Load(); (old == nil || old.began <= r.began) && !l.confirmed.CompareAndSwap(old, r) {
		l.confirm(r)
	}
}

// start renews the lease until Close, and calls after at the end of each attempt. refresh reports success once the logs
// have every setting that was committed before its call.
func (l *settingsLease) start(every time.Duration, refresh func(done func(error)), after func()) {
	l.tasks.Loop(func(ctx context.Context) time.Duration {
		r := &renewal{clock.NewLease(l.clock, settingsLeaseLength), l.clock.Steady()}
		ctx, cancel := task.WithTimeout(ctx, l.clock, settingsLeaseLength)
		defer cancel()
		err := task.AwaitErr(ctx, func(done func(error)) {
			refresh(func(err error) {
				if err == nil {
					l.confirm(r)
				}
				done(err)
			})
		})
		if after(); err == nil {
			l.failingSince.Store(nil)
		} else {
			l.failingSince.CompareAndSwap(nil, new(l.clock.Steady()))
		}
		return max(0, r.began+every-l.clock.Steady())
	})(0)
}

// Problems implements host.Part.
func (l *settingsLease) Problems() []health.Problem {
	if since := l.failingSince.Load(); since == nil || l.clock.Steady()-*since < settingsStaleAfter {
		return nil
	}
	return []health.Problem{{
		Kind:   "settings_stale",
		Text:   fmt.Sprintf("node %d cannot confirm its settings with the controller, so its retention, compaction and filtered queues wait", l.node),
		Remedy: fmt.Sprintf("start a majority of the controller quorum, and check the network and the disk of node %d", l.node),
	}}
}

// Close implements host.Part.
func (l *settingsLease) Close() { l.tasks.Close() }
