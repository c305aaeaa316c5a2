package sso

import (
	"context"
	"errors"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authn"
)

// failureLasts is how long a failed login is reported. Only another login can show that the token endpoint works again.
const failureLasts = time.Minute

var errClientRejected = errors.New("check " + prefix + "client.id and " + prefix + "client.secret")

// noted remembers an error that every user's login would meet.
func (p *Provider) noted(ctx context.Context, err error) error {
	if ctx.Err() == nil && (errors.Is(err, authn.ErrProviderUnavailable) || errors.Is(err, errClientRejected)) {
		p.failedAt.Store(new(p.clock.Now()))
	}
	return err
}

// Failing reports whether the provider makes logins fail. It is false if p is nil.
func (p *Provider) Failing() bool {
	if p == nil {
		return false
	}
	d, at := p.discovered.Load(), p.failedAt.Load()
	return d != nil && d.err != nil || at != nil && p.clock.Now().Sub(*at) < failureLasts
}

// Retry repeats a discovery that has failed. It does nothing if p is nil.
func (p *Provider) Retry(ctx context.Context) {
	if p.Failing() {
		_, _ = p.discover(ctx) // Failing reports the result.
	}
}
