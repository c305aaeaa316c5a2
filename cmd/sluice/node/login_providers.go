package node

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authn"
	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/cmd/sluice/web/admin"
	"github.com/sluicelog/sluice/cmd/sluice/web/sso"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

// providerRetry is the time between two attempts to reach an identity provider that has failed.
const providerRetry = 5 * time.Second

// loginProviders reports the identity providers that make logins fail. It retries them itself, because a broker that is not
// ready gets no login that would.
type loginProviders struct {
	signOn    *sso.Provider // may be nil
	listeners *authn.Service
	tasks     *task.Group
	hadKeys   atomic.Bool
}

func (l *loginProviders) start(listeners *authn.Service) {
	l.listeners, l.tasks = listeners, task.NewGroup(clock.System, nil)
	l.tasks.Loop(func(ctx context.Context) time.Duration {
		l.checks() // notes the keys, even if nobody asks for readiness
		listeners.RetrySigningKeys(ctx)
		l.signOn.Retry(ctx)
		return providerRetry
	})(providerRetry)
}

func (l *loginProviders) close() {
	if l.tasks != nil {
		l.tasks.Close()
	}
}

// problems leaves the errors to the log, because they can quote a URL with credentials.
func (l *loginProviders) problems(node kafkaproto.NodeID, level feature.Level) (all []health.Problem) {
	add := func(kind, text, setting string) {
		all = append(all, health.Problem{
			Kind: kind, Text: fmt.Sprintf(text, node),
			Remedy: fmt.Sprintf("check the identity provider and %s; the log of node %d has the error, and the node retries", setting, node),
		})
	}
	const keysURL = "sasl.oauthbearer.jwks.endpoint.url"
	switch missing, stale := l.listeners.SigningKeys(); {
	case missing:
		add("logins_failing", "node %d has no OAuth signing keys, so it rejects every token", keysURL)
	case stale:
		add("signing_keys_stale", "node %d fails to reload the OAuth signing keys, so it rejects the tokens of a new key", keysURL)
	}
	if err := l.listeners.RejectsNames(); err != nil && level < feature.Level8 {
		all = append(all, health.Problem{
			Kind: "logins_failing", Severity: health.Warning, Remedy: err.Error(),
			Text: fmt.Sprintf(`node %d will reject the user names of OAuth tokens after "sluice cluster upgrade"`, node),
		})
	} else if err != nil {
		all = append(all, health.Problem{
			Kind: "logins_failing", Text: fmt.Sprintf("node %d rejects the user names of OAuth tokens", node), Remedy: err.Error(),
		})
	}
	if l.signOn.Failing() {
		add("logins_failing", "single sign-on fails on node %d", "sluice.console.oidc.*")
	}
	return all
}

// checks holds a start back until it has keys. A later loss of them must not take every broker away from its other clients.
func (l *loginProviders) checks() []admin.Check {
	if missing, _ := l.listeners.SigningKeys(); missing && !l.hadKeys.Load() {
		return []admin.Check{{Name: "logins", Problem: "no OAuth signing keys were loaded from sasl.oauthbearer.jwks.endpoint.url"}}
	}
	l.hadKeys.Store(true)
	return nil
}
