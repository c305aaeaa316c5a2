package quorum

import (
	"errors"
	"fmt"
	"time"

	"github.com/sluicelog/sluice/controller/meta"
)

// ErrMetadataFailed marks the error of a broker that can no longer apply the metadata log. Its image is
// permanently stale, so the process must exit.
var ErrMetadataFailed = errors.New("cannot apply the cluster metadata")

const (
	readRetryInterval = 500 * time.Millisecond
	// readRetryLimit is how long reads of the metadata log may keep failing before the controller fails.
	readRetryLimit = 10 * time.Second
)

// Failed returns a channel that is closed when this broker can no longer apply metadata.
func (c *Controller) Failed() <-chan struct{} { return c.hasFailed }

// Err returns nil until Failed is closed, and then the reason, which wraps ErrMetadataFailed.
func (c *Controller) Err() error {
	select {
	case <-c.hasFailed:
		return c.failed
	default:
		return nil
	}
}

// fail records and reports the first fatal error. It runs on the controller's goroutine.
func (c *Controller) fail(cause error) {
	if c.failed != nil {
		return
	}
	c.failed = fmt.Errorf("%w: %w", ErrMetadataFailed, cause)
	close(c.hasFailed)
	if lost, ok := errors.AsType[*StateLostError](cause); ok {
		c.logger.Warn("this broker has lost state; it restarts and rejoins as a new incarnation; see `sluice docs operate/recover`", "error", lost.Reason)
	} else {
		c.logger.Error("cannot apply the cluster metadata; this broker must stop; see `sluice docs operate/upgrade`", "error", cause)
	}
	if c.o.OnFailed != nil {
		c.o.OnFailed(c.failed)
	}
}

// fail stops applying metadata and asks the active controller to fence this broker. If the request is
// lost, the controller fences the broker when its session expires.
func (r *replicated) fail(cause error) {
	if r.core.failed != nil {
		return
	}
	for _, change := range []meta.BrokerChange{meta.StopBroker, meta.FenceBroker} {
		r.c.Submit(meta.ChangeBroker{ID: r.core.self, Change: change}, func(meta.Result, error) {})
	}
	r.c.fail(cause)
	r.core.fail(r.c.failed)
}

// readFailed schedules another read of the metadata log, or fails once readRetryLimit has passed.
func (r *replicated) readFailed(err error) {
	now := r.c.o.Clock.Now()
	if r.unreadableSince.IsZero() {
		r.unreadableSince = now
		r.c.logger.Warn("failed to read the metadata log; retrying", "error", err)
	}
	if now.Sub(r.unreadableSince) >= readRetryLimit {
		r.fail(err)
		return
	}
	r.c.o.Clock.AfterFunc(readRetryInterval, r.c.kick)
}

// withdraws reports whether a command takes this broker out of service. A failed broker forwards only these.
func (c *core) withdraws(p *pending) bool {
	cmd, ok := p.command.(meta.ChangeBroker)
	return ok && cmd.ID == c.self && (cmd.Change == meta.StopBroker || cmd.Change == meta.FenceBroker)
}
