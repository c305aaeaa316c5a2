package authn

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"os"
	"sync/atomic"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/kafkaproto/textfile"
	"github.com/sluicelog/sluice/kafkaproto/units"
)

const (
	maxKeySetBytes  = 1 << 20
	providerTimeout = 5 * time.Second
	// minReloadInterval protects the provider from clients that send forged tokens.
	minReloadInterval = time.Second
)

// keySet caches a provider's signing keys.
type keySet struct {
	url                    *url.URL
	client                 *http.Client
	clock                  clock.Clock
	logger                 *slog.Logger
	maxAge                 time.Duration
	minBackoff, maxBackoff time.Duration

	loading chan struct{} // a lock that a canceled login can stop waiting for
	state   atomic.Pointer[keySetState]
}

// keySetState is the outcome of the last attempt to load the keys. A failed attempt keeps the previous keys.
type keySetState struct {
	keys    signingKeys
	at      time.Time
	failed  bool
	backoff time.Duration
}

// verify checks the signature of a token, and reloads the keys if they are too old or none verifies it.
func (k *keySet) verify(ctx context.Context, token *jose.JSONWebSignature) (signed, error) {
	state := k.state.Load()
	age := k.clock.Now().Sub(state.at)
	// While the provider is down, only the login that retries waits for it.
	if state.failed && len(k.loading) == 0 && age >= max(state.backoff, minReloadInterval) ||
		!state.failed && age >= max(k.maxAge, minReloadInterval) {
		return k.reload(ctx, state).keys.verify(token)
	}
	payload, err := state.keys.verify(token)
	if err != nil && !state.failed { // the provider may have a new key
		return k.reload(ctx, state).keys.verify(token)
	}
	return payload, err
}

// reload returns a state that is newer than seen, unless ctx ends first. Concurrent callers share one request.
func (k *keySet) reload(ctx context.Context, seen *keySetState) *keySetState {
	select {
	case k.loading <- struct{}{}:
		defer func() { <-k.loading }()
	case <-ctx.Done():
		return &keySetState{}
	}
	if k.state.Load() == seen {
		// The request outlives a canceled login, or clients could avoid the interval by disconnecting.
		task.Pause(k.clock, minReloadInterval-k.clock.Now().Sub(seen.at), nil)
		k.load(context.WithoutCancel(ctx), seen)
	}
	return k.state.Load()
}

func (k *keySet) load(ctx context.Context, previous *keySetState) {
	keys, err := k.read(ctx)
	next := &keySetState{keys: keys, at: k.clock.Now()}
	if err != nil {
		next.keys, next.failed = previous.keys, true
		next.backoff = min(max(units.Add(previous.backoff, previous.backoff), k.minBackoff), k.maxBackoff)
		k.logger.Warn("failed to load the OAuth signing keys; only tokens of the cached keys are accepted until a retry succeeds",
			"url", k.url.Redacted(), "cached", len(next.keys), "error", err)
	} else if len(keys) == 0 && (previous.at.IsZero() || previous.failed || len(previous.keys) > 0) {
		k.logger.Warn("the OAuth key set has no usable signing key, so every token is rejected", "url", k.url.Redacted())
	}
	k.state.Store(next)
}

func (k *keySet) read(ctx context.Context) (keys signingKeys, err error) {
	body, err := k.open(ctx)
	if err != nil {
		return keys, err
	}
	defer func() { err = errors.Join(err, body.Close()) }()
	var set struct {
		Keys []json.RawMessage `json:"keys"`
	}
	if err := json.NewDecoder(io.LimitReader(textfile.NewReader(body), maxKeySetBytes)).Decode(&set); err != nil {
		return keys, fmt.Errorf("not a JSON key set of at most %d bytes: %w", maxKeySetBytes, err)
	}
	if set.Keys == nil {
		return keys, errors.New(`not a key set: it has no "keys"`)
	}
	for _, raw := range set.Keys {
		if key, ok := parseSigningKey(raw); ok {
			keys = append(keys, key)
		}
	}
	return keys, nil
}

func (k *keySet) open(ctx context.Context) (io.ReadCloser, error) {
	if k.url.Scheme == "file" {
		return os.Open(k.url.Opaque + k.url.Path)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, k.url.String(), nil)
	if err != nil {
		return nil, err
	}
	response, err := k.client.Do(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode != http.StatusOK {
		return nil, errors.Join(fmt.Errorf("HTTP status %d", response.StatusCode), response.Body.Close())
	}
	return response.Body, nil
}

// SigningKeys reports whether a listener has no OAuth signing key, and whether one has failed to reload those that it has.
func (s *Service) SigningKeys() (missing, stale bool) {
	for _, verifier := range s.current().oauth {
		if state := verifier.keys.state.Load(); !state.at.IsZero() {
			missing, stale = missing || len(state.keys) == 0, stale || state.failed
		}
	}
	return missing, stale
}

// RetrySigningKeys loads the keys of each listener that has none, or whose last attempt has failed.
func (s *Service) RetrySigningKeys(ctx context.Context) {
	for _, verifier := range s.current().oauth {
		k := verifier.keys
		state := k.state.Load()
		if !state.failed && len(state.keys) > 0 || k.clock.Now().Sub(state.at) < max(state.backoff, minReloadInterval) {
			continue
		}
		select {
		case k.loading <- struct{}{}:
			k.load(ctx, k.state.Load())
			<-k.loading
		default: // A login is loading them.
		}
	}
}
