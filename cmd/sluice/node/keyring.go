package node

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/keystore"
	"github.com/sluicelog/sluice/cmd/sluice/web/admin"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

const (
	// keyCheckInterval is how often the keyring looks for changed files and settings.
	keyCheckInterval = 500 * time.Millisecond
	// expiryWarning is the remaining validity below which loading a certificate logs a warning.
	expiryWarning = 14 * 24 * time.Hour

	// The names of the peer and HTTP listeners in logs and metrics. Client listeners have upper-case names.
	peerKeys, httpKeys = "peer", "http"
)

// keyring keeps the key material of all TLS listeners current.
type keyring struct {
	config *config.Resolver
	log    *slog.Logger
	loops  *task.Group

	mu        sync.Mutex
	listeners []listenerKeys
	opened    func() // may be nil
}

type listenerKeys struct {
	name     string
	settings func(*config.Layers) config.TLS
	*keystore.Source
	removed chan struct{}
}

func newKeyring(cfg *config.Resolver, log *slog.Logger) *keyring {
	return &keyring{config: cfg, log: log.With("component", "tls"), loops: task.NewGroup(clock.System, nil)}
}

// unlisted returns a keyring that closes with k, and whose key material is not part of k's status.
func (k *keyring) unlisted(cfg *config.Resolver, log *slog.Logger) *keyring {
	return &keyring{config: cfg, log: log.With("component", "tls"), loops: k.loops}
}

// open loads a listener's key material and starts to watch it.
func (k *keyring) open(name string, settings func(*config.Layers) config.TLS) (*keystore.Source, error) {
	source, err := keystore.NewSource(settings(k.config.Layers()))
	if err != nil {
		return nil, err
	}
	l := listenerKeys{name, settings, source, make(chan struct{})}
	k.logLoaded(l)
	k.mu.Lock()
	defer k.mu.Unlock()
	k.listeners = append(k.listeners, l)
	k.until(l.removed, func() { k.refresh(l, false) })
	if k.opened != nil {
		k.opened()
	}
	return source, nil
}

// onOpen has f called before each later TLS listener opens. It must not call the keyring.
func (k *keyring) onOpen(f func()) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.opened = f
}

// remove stops watching a listener's key material.
func (k *keyring) remove(name string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if i := slices.IndexFunc(k.listeners, func(l listenerKeys) bool { return l.name == name }); i >= 0 {
		close(k.listeners[i].removed)
		k.listeners = slices.Delete(k.listeners, i, i+1)
	}
}

// periodically calls check until the keyring is closed.
func (k *keyring) periodically(check func()) { k.until(nil, check) }

func (k *keyring) until(done <-chan struct{}, check func()) {
	k.loops.Go(func(ctx context.Context) {
		for task.Sleep(ctx, clock.System, keyCheckInterval) == nil {
			select {
			case <-done:
				return
			default:
				check()
			}
		}
	})
}

func (k *keyring) close() { k.loops.Close() }

func (k *keyring) all() []listenerKeys {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.Clone(k.listeners)
}

// certifies reports whether a listener has a certificate for a host name or an IP address.
func (k *keyring) certifies(listener, host string) bool {
	valid := func(pair tls.Certificate) bool { return keystore.VerifyHost(pair.Leaf, host) == nil }
	return slices.ContainsFunc(k.all(), func(l listenerKeys) bool {
		return l.name == listener && slices.ContainsFunc(l.Material().Pairs, valid)
	})
}

// certifiesPeer reports whether the peer listener has a certificate for the host of an address.
func (k *keyring) certifiesPeer(addr string) bool {
	host, _, _ := net.SplitHostPort(addr)
	return k.certifies(peerKeys, host)
}

func (k *keyring) refresh(l listenerKeys, force bool) {
	settings := l.settings(k.config.Layers())
	switch reloaded, err := l.Refresh(settings, force); {
	case err != nil:
		k.log.Error("failed to reload TLS key material; the previous keys and CAs stay in use; fix the files or settings",
			"listener", l.name, "error", err)
	case reloaded:
		k.logLoaded(l)
		for _, w := range settings.Warnings() {
			k.log.Warn(w.Text)
		}
	}
}

func (k *keyring) logLoaded(l listenerKeys) {
	expiry := l.status().KeystoreExpiry
	k.log.Info("loaded TLS key material", "listener", l.name, "expires", expiry)
	if time.Until(expiry) < expiryWarning {
		k.log.Warn("a certificate has expired or expires soon; replace the keystore", "listener", l.name, "expires", expiry)
	}
}

func (l listenerKeys) status() admin.KeyMaterial {
	m := l.Material()
	var own []*x509.Certificate
	for _, pair := range m.Pairs {
		own = append(own, keystore.Chain(pair)...)
	}
	return admin.KeyMaterial{
		Listener: l.name, KeystoreExpiry: earliestExpiry(own), TruststoreExpiry: earliestExpiry(m.Trusted), ReloadFailed: l.Failed(),
	}
}

func (k *keyring) status() []admin.KeyMaterial {
	var all []admin.KeyMaterial
	for _, l := range k.all() {
		all = append(all, l.status())
	}
	return all
}

func earliestExpiry(certs []*x509.Certificate) time.Time {
	if len(certs) == 0 {
		return time.Time{}
	}
	return slices.MinFunc(certs, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }).NotAfter
}

// ReloadTLS reloads all keystores and truststores, even if they appear unchanged. It logs the result.
func (n *Node) ReloadTLS() {
	for _, l := range n.keys.all() {
		n.keys.refresh(l, true)
	}
}

// openClient returns the TLS configuration of a client listener.
func (k *keyring) openClient(listener string) (*tls.Config, error) {
	source, err := k.open(listener, tlsSettingsOf(listener))
	if err != nil {
		return nil, fmt.Errorf("load TLS key material: %w", err)
	}
	return source.ServerConfig(), nil
}
