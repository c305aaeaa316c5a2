package objectstore

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/task"
)

const (
	refreshTimeout = 15 * time.Second
	// refreshEvery applies to keys without an expiry. Other keys are refreshed after half of their remaining time.
	refreshEvery = 10 * time.Second
	// retryEvery is the time between attempts while there are no valid keys.
	retryEvery = time.Second
)

// keys are a pair of keys with an optional session token, or an OAuth token.
type keys struct {
	id, secret, token string
	bearer            string
	expires           time.Time // zero: never
}

func (k keys) valid(now time.Time) bool {
	return (k.bearer != "" || k.id != "" && k.secret != "") && (k.expires.IsZero() || now.Before(k.expires))
}

// redact removes the keys from a text, as a server may repeat them in an error.
func (k keys) redact(text string) string {
	for _, value := range []string{k.bearer, k.token, k.secret, k.id} {
		if value != "" {
			text = strings.ReplaceAll(text, value, "[hidden]")
		}
	}
	return text
}

// keySource reads the credentials again.
type keySource func(context.Context) (keys, error)

// maxAbandoned bounds the calls of a source that have outlived their refresh.
const maxAbandoned = 8

// abandonable returns when the context ends, although the source may not: minio-go runs a profile's credential_process
// without a deadline.
func abandonable(source keySource) keySource {
	running := make(chan struct{}, maxAbandoned)
	return func(ctx context.Context) (keys, error) {
		select {
		case running <- struct{}{}:
		default:
			return keys{}, errors.New("earlier attempts still hang; end the programs of credential_process")
		}
		return task.Await(ctx, func(done func(keys, error)) {
			go func() {
				defer func() { <-running }()
				done(source(ctx))
			}()
		})
	}
}

// keyCache refreshes credentials in the background. A refresh that fails or hangs leaves the old keys in use until
// they expire, and is repeated. minio-go's own cache would hold its lock during the refresh, and drop them.
type keyCache struct {
	fetch keySource

	mu         sync.Mutex
	keys       keys
	err        error         // of the last refresh
	last, next time.Time     // when a refresh has ended, and is due
	refreshing chan struct{} // nil if no refresh runs
}

func (c *keyCache) current() keys {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.keys
}

// rejected starts a refresh, at most once in retryEvery, because the server has rejected the keys.
func (c *keyCache) rejected() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.next = c.last.Add(retryEvery)
	c.refreshIfDue()
}

// refreshIfDue needs the lock.
func (c *keyCache) refreshIfDue() {
	if c.refreshing == nil && !time.Now().Before(c.next) {
		c.refreshing = make(chan struct{})
		go c.refresh()
	}
}

// await returns once there are valid keys, or a refresh has failed.
func (c *keyCache) await(ctx context.Context) error {
	c.mu.Lock()
	c.refreshIfDue()
	refreshing, valid := c.refreshing, c.keys.valid(time.Now())
	c.mu.Unlock()
	if valid {
		return nil
	}
	if refreshing != nil {
		select {
		case <-refreshing:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.keys.valid(time.Now()):
		return nil
	case c.err != nil:
		return c.err
	}
	return errNoKeys
}

var errNoKeys = errors.New("the key, its secret or the token is missing or has expired")

func (c *keyCache) refresh() {
	ctx, cancel := context.WithTimeout(context.Background(), refreshTimeout)
	defer cancel()
	fresh, err := c.fetch(ctx)
	c.mu.Lock()
	defer c.mu.Unlock()
	now, wait := time.Now(), retryEvery
	if c.err = err; err == nil && fresh.valid(now) {
		c.keys = fresh
	}
	if c.keys.valid(now) {
		wait = refreshEvery
	}
	if !c.keys.expires.IsZero() {
		wait = max(c.keys.expires.Sub(now)/2, retryEvery)
	}
	c.last, c.next = now, now.Add(wait)
	close(c.refreshing)
	c.refreshing = nil
}
