package transport

import (
	"crypto/tls"
	"net"
	"sync"

	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// Encrypt makes this node encrypt all connections that a secret authenticates, as Options.Encrypt does. Those that are
// open in clear text are closed, and dialled again.
func (t *TCP) Encrypt() { t.clearText.tighten(clearTextPolicy{encrypt: true}) }

// clearTextPolicy says when a connection with a secret may stay in clear text. Its fields never become false again.
type clearTextPolicy struct {
	encrypt        bool // this node asks for TLS
	noOlderRelease bool // encryptionLevel is finalized, so every node can grant that
}

func (p clearTextPolicy) forbids(version feature.Level) bool {
	return p.encrypt && (p.noOlderRelease || version >= encryptionLevel)
}

// clearTextConns closes the connections in clear text that a stricter policy forbids. It takes no other lock.
type clearTextConns struct {
	mu     sync.Mutex
	policy clearTextPolicy
	open   map[*net.Conn]feature.Level // the versions of their handshakes
}

func (c *clearTextConns) current() clearTextPolicy {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.policy
}

func (c *clearTextConns) tighten(by clearTextPolicy) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.policy.encrypt = c.policy.encrypt || by.encrypt
	c.policy.noOlderRelease = c.policy.noOlderRelease || by.noOlderRelease
	for conn, version := range c.open {
		if c.policy.forbids(version) {
			_ = (*conn).Close()
		}
	}
}

// watch applies the policy to a connection that has passed its handshake, until stop is called.
func (c *clearTextConns) watch(conn net.Conn, hasSecret bool, version uint8) (stop func()) {
	if !hasSecret || isEncrypted(conn) {
		return func() {}
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if c.policy.forbids(feature.Level(version)) { // The policy has changed during the handshake.
		_ = conn.Close()
	}
	if c.open == nil {
		c.open = map[*net.Conn]feature.Level{}
	}
	c.open[&conn] = feature.Level(version)

	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.open, &conn)
	}
}

func isEncrypted(conn net.Conn) bool {
	switch conn.(type) {
	case *tls.Conn, encryptedConn:
		return true
	default:
		return false
	}
}
