package cli

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/cli/internal/kube"
	"github.com/sluicelog/sluice/cmd/sluice/ops/retry"
)

// awaitResponse is the one wait of the chart's hooks. It repeats an attempt that returns kube.ErrSilent, until --timeout.
// A network policy admits a new pod only after a moment, and rejects or drops its packets until then.
func (e *env) awaitResponse(attempt func() error) error {
	patience, cancel := context.WithTimeout(e.ctx, e.timeout)
	defer cancel()

	err := attempt()
	if errors.Is(err, kube.ErrSilent) {
		e.say("waiting: %v", err)
	}
	for errors.Is(err, kube.ErrSilent) && pause(patience, time.Second) {
		err = attempt()
	}

	if e.ctx.Err() != nil {
		return e.ctx.Err()
	}
	return err
}

// reachPods is a hook's first step. Pods that stay silent are no error: each check decides whether it needs their response.
func (e *env) reachPods(release kube.Release, sets []string) (kube.Contact, error) {
	var contact kube.Contact
	err := e.awaitResponse(func() (err error) {
		if contact, err = release.Reach(e.ctx, sets); err != nil {
			return err
		}
		return contact.Err()
	})

	if errors.Is(err, kube.ErrSilent) {
		e.warn("%v", err)
		return contact, nil
	}
	return contact, err
}

// askBrokers runs a check that needs a broker's client port, and returns kube.ErrRefused if no broker responds.
// That port may open later than the one for reachPods, and a new pod's name may not resolve yet.
func (e *env) askBrokers(what string, check func(context.Context, *client) error) error {
	err := e.awaitResponse(func() error { return e.askOnce(check) })
	if errors.Is(err, kube.ErrSilent) {
		return kube.Unconfirmed(what, err)
	}
	return err
}

// hookRejectedError means that a hook has failed on a login, an ACL or a certificate.
type hookRejectedError struct{ error }

func (e hookRejectedError) Unwrap() error { return e.error }

// askOnce returns kube.ErrSilent, a hookRejectedError, or the result of a check that has had a response. An accepted connection
// is no response, because the proxy of a mesh accepts each one, and then closes it or hangs.
func (e *env) askOnce(check func(context.Context, *client) error) error {
	var rejected, responded bool
	err := e.admin(func(ctx context.Context, c *client) error {
		err := retry.Do(ctx, func() error { return check(ctx, c) })
		rejected = c.dialer.login.required() || isTLSRejection(err)
		responded = c.dialer.login.served.Load()
		return err
	})
	if err == nil {
		return nil
	}

	if failed, ok := errors.AsType[*noBrokerError](err); ok {
		return fmt.Errorf("%w from %s", kube.ErrSilent, failed.attempts)
	}
	if failed, ok := errors.AsType[*handshakeError](err); ok {
		rejected = failed.rejected
	}

	lacksLogin := codeOf(err) == exitUsage // Its credentials are missing, or do not suit the listener.
	switch {
	case rejected, lacksLogin, codeOf(err) == exitDenied:
		return hookRejectedError{err}
	case responded:
		return err
	}
	return fmt.Errorf("%w: %w", kube.ErrSilent, err)
}
