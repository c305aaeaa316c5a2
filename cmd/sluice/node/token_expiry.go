package node

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/jobs"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

const tokenCheckInterval = time.Minute

// tokenExpiry removes the delegation tokens that were issued by a clock that was ahead, once their time has really passed.
type tokenExpiry struct {
	n      *Node
	future clock.Future[tokenWrite]
}

// tokenWrite is a token's creation, or with expiryMs its latest renewal.
type tokenWrite struct {
	id       string
	expiryMs int64
}

func (e *tokenExpiry) run(ctx context.Context) time.Duration {
	c, controller := e.n.broker.Clock, e.n.controller
	if !clock.Trusted(c) {
		return tokenCheckInterval
	}
	defer e.future.Sweep()
	period := e.n.config.Layers().BrokerNumber("delegation.token.expiry.time.ms")
	for t := range controller.Image().DelegationTokens() {
		now, steady := clock.Stamp(c), c.Steady().Milliseconds()
		ahead := t.IssuedMs - e.future.Limit(tokenWrite{id: t.ID}, t.IssuedMs, now, steady)
		if ahead == 0 || now <= min(t.MaxMs-ahead, e.future.Limit(tokenWrite{t.ID, t.ExpiryMs}, t.ExpiryMs-period, now, steady)+period) {
			continue
		}
		if task.AwaitErr(ctx, controller.Refresh) != nil { // This broker may have missed a renewal.
			break
		}
		if current, _ := controller.Image().DelegationToken(t.ID); current.ExpiryMs == t.ExpiryMs {
			controller.Submit(meta.SetDelegationTokenExpiry{ID: t.ID, Principal: t.Owner, NowMs: now, PeriodMs: -1},
				e.removed)
		}
	}
	return tokenCheckInterval
}

// removed takes the result of a removal. The next check repeats one that has failed.
func (e *tokenExpiry) removed(_ meta.Result, err error) {
	if errors.Is(err, kerr.DelegationTokenNotFound) { // Another broker was first.
		err = nil
	}
	e.n.store.Jobs().Report(jobs.Job{Name: "token_expiration"}, err)
	if err != nil {
		e.n.o.Logger.Warn("failed to remove an expired delegation token; retrying", "error", err)
	}
}
