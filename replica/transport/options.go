package transport

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/network"
)

// Options are the settings of a TCP. What is zero has a default, except as said.
type Options struct {
	// ClusterID and Node say who this is; a node that is yet to join has "" and NoNode, answers calls of
	// CallAddr only, and gets them by SetIdentity.
	ClusterID string
	Node      kafkaproto.NodeID
	// Incarnation differs at each start of the node.
	Incarnation uint64
	// Listen is host:port of the controller listener.
	Listen string
	// Sharing lets Kafka clients use the same port.
	Sharing Sharing
	// Seeds are the addresses at which to look for a peer that is unreachable at its registered address.
	Seeds []string
	// Avoid, if set, reports whether an address must not be dialled. It is called without locks held.
	Avoid func(addr string) bool

	// Secret is what all nodes share, at least 16 bytes.
	Secret []byte
	// OtherSecrets are accepted from a dialling node in place of Secret. This node then proves the same one.
	OtherSecrets [][]byte
	// FallbackSecrets are tried in turn if a dialled node rejects Secret.
	FallbackSecrets [][]byte
	// TLS makes all connections mutual TLS 1.3: a certificate and ClientCAs must be set; RootCAs are the
	// same when nil. The host of a peer's address must be in its certificate. GetConfigForClient, if
	// set, is asked for both directions, so that files can be read again; its argument may be empty.
	TLS *tls.Config
	// VerifyServer, if set, replaces the standard verification of the certificate of a dialled node. It receives
	// RootCAs unchanged.
	VerifyServer func(chain []*x509.Certificate, roots *x509.CertPool, host string) error
	// SecretSuffices, if set, is called for each TLS handshake. If it returns true and there is a Secret, a dialling
	// node needs no certificate. Its proof of the secret is bound to the TLS connection.
	SecretSuffices func() bool
	// Admit judges the certificate of who claims to be node. The default, where no secret tells nodes from
	// others, wants one made for servers and clients both (extended key usage), which no client of the
	// cluster should have.
	Admit func(s tls.ConnectionState, node kafkaproto.NodeID) error
	// Authorize, if set, must also accept the verified certificate of the other side. See TCP.Reauthorize.
	Authorize func(leaf *x509.Certificate, remote net.Addr) error
	// TLSName tells a dialled node which of its TLS configurations to use, if it has several.
	TLSName string
	// LoopbackOnly restricts peers to loopback addresses even with a Secret or TLS.
	LoopbackOnly bool
	// Alternates are other security configurations, for a cluster that is changing its own. A peer that satisfies one
	// is accepted, and they are tried in turn if a dialled node rejects this one. Only their fields from Secret to
	// LoopbackOnly count.
	Alternates []Options
	// Encrypt asks for TLS on each connection that a secret authenticates and that has no configured TLS. Either side's
	// wish is enough. A release before 0.13 stays in clear text, and is rejected once level 13 is finalized.
	Encrypt bool
	// RecordedLevel is the finalized feature level that the data directory knows, or 0. It applies that rule before SetPeers.
	RecordedLevel feature.Level
	// FailureDelay, up to 500 ms, is the least time between a wrong proof and the next check of a proof from its address.
	FailureDelay time.Duration
	// OnRejected, if set, is called for each accepted connection that fails to authenticate.
	OnRejected func(remote net.Addr, err error)
	// Member tells whether a node is one of the cluster. Who is none may only make the calls of a node
	// without a number (CallAddr), whatever it has proved. nil: all are. It is called without locks held.
	Member func(node kafkaproto.NodeID) bool
	// Hung, if set, reports whether the cluster has given up the connected process of a node, whose id another
	// incarnation claims. It is called without locks held.
	Hung func(node kafkaproto.NodeID, claimant uint64) bool

	Clock  clock.Clock
	Logger *slog.Logger
	// Network replaces the kernel's TCP; may be nil.
	Network network.Network

	// BacklogBytes and BacklogMessages bound what waits for one peer: payloads on data connections
	// (64 MiB, 16384); messages on the control connection have the same again.
	BacklogBytes    int64
	BacklogMessages int
	// ReceiveBytes bounds payloads that were received and not released (64 MiB).
	ReceiveBytes int64
	// MaxBatch is the most payload of one entry (128 MiB).
	MaxBatch int
	// StreamRate is in bytes/s, 0 for no limit: of streams sent, and again of those received.
	StreamRate int64

	// random, dial and listener are the tests'.
	random   io.Reader
	dial     func(ctx context.Context, addr string) (net.Conn, error)
	listener net.Listener
}

// None of these follows the distance. A handshake with TLS takes four round trips, and the others allow for more.
const (
	dialTime      = 3 * time.Second        // for dialling and the handshake
	handshakeTime = 10 * time.Second       // for the handshake of who dialled us
	stallTime     = 30 * time.Second       // without a byte inside a frame, or in a write
	lossTime      = 5 * time.Second        // without acknowledgement of what the control connection sent
	backoffMin    = 50 * time.Millisecond  // after the second attempt that failed
	backoffMax    = 500 * time.Millisecond // between attempts
	steadyTime    = time.Second            // a connection that lived so long ended by accident
)

// MinSecret is the least length of a secret, in bytes.
const MinSecret = 16

// ErrUnguarded is that an address leaves this machine, while nothing proves who is there.
var ErrUnguarded = errors.New("peer authentication is required: configure a shared secret or mutual TLS")

func (o *Options) complete() error {
	if o.Clock == nil {
		o.Clock = clock.System
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.random == nil {
		o.random = rand.Reader
	}
	if o.BacklogBytes == 0 {
		o.BacklogBytes = 64 << 20
	}
	if o.BacklogMessages == 0 {
		o.BacklogMessages = 16384
	}
	if o.ReceiveBytes == 0 {
		o.ReceiveBytes = 64 << 20
	}
	if o.MaxBatch == 0 {
		o.MaxBatch = 128 << 20
	}
	if n := len(o.Secret); n > 0 && n < MinSecret {
		return fmt.Errorf("the secret of the peers has %d bytes; it must have at least %d", n, MinSecret)
	}
	others := slices.Concat(o.OtherSecrets, o.FallbackSecrets)
	if slices.ContainsFunc(others, func(s []byte) bool { return len(s) < MinSecret || len(o.Secret) == 0 }) {
		return fmt.Errorf("other secrets of the peers need a secret, and at least %d bytes each", MinSecret)
	}
	if len(o.ClusterID) > clusterMax {
		return fmt.Errorf("the cluster id %q is longer than %d bytes", o.ClusterID, clusterMax)
	}
	o.Alternates = slices.Clone(o.Alternates)
	for i := range o.Alternates {
		if err := o.Alternates[i].complete(); err != nil {
			return err
		}
	}
	if o.TLS != nil {
		return o.completeTLS()
	}
	return nil
}

func (o *Options) completeTLS() error {
	c := o.TLS.Clone()
	if len(c.Certificates) == 0 && c.GetCertificate == nil && c.GetConfigForClient == nil || c.InsecureSkipVerify {
		return errors.New("peers over TLS need a certificate, and must verify the other side's")
	}
	if c.ClientCAs == nil && c.GetConfigForClient == nil {
		return errors.New("peers over TLS need the CA (ClientCAs) that signs the nodes' certificates")
	}
	o.TLS = c
	if o.Admit == nil && len(o.Secret) > 0 {
		o.Admit = func(tls.ConnectionState, kafkaproto.NodeID) error { return nil }
	}
	if o.Admit == nil {
		o.Admit = madeForNodes
	}
	return nil
}

// tlsNow is the configuration for the next handshake; files may have been read again.
func (o *Options) tlsNow(hello *tls.ClientHelloInfo) (*tls.Config, error) {
	c := o.TLS
	if c.GetConfigForClient != nil {
		newer, err := c.GetConfigForClient(hello)
		if err != nil {
			return nil, err
		}
		if newer != nil {
			c = newer
		}
	}
	c = c.Clone()
	c.GetConfigForClient = nil
	if c.RootCAs == nil && o.VerifyServer == nil {
		c.RootCAs = c.ClientCAs
	}
	if c.ClientCAs == nil {
		return nil, errors.New("no CA for the peers' certificates")
	}
	c.ClientAuth = tls.RequireAndVerifyClientCert
	if len(o.Secret) > 0 && o.SecretSuffices != nil && o.SecretSuffices() {
		c.ClientAuth = tls.NoClientCert
	}
	c.InsecureSkipVerify = false
	c.MinVersion, c.MaxVersion = tls.VersionTLS13, 0
	c.SessionTicketsDisabled = true // a resumed session would go on with an authority that is gone
	c.ClientSessionCache = nil
	return c, nil
}

// admit applies Admit and Authorize to an established TLS connection.
func (o *Options) admit(s tls.ConnectionState, node kafkaproto.NodeID, remote net.Addr) error {
	if err := o.Admit(s, node); err != nil || o.Authorize == nil {
		return err
	}
	if len(s.PeerCertificates) == 0 {
		return errors.New("no certificate")
	}
	return o.Authorize(s.PeerCertificates[0], remote)
}

// madeForNodes tells nodes' certificates from those of clients, which the same authority may sign.
func madeForNodes(s tls.ConnectionState, _ kafkaproto.NodeID) error {
	if len(s.PeerCertificates) == 0 {
		return errors.New("no certificate")
	}
	usage := s.PeerCertificates[0].ExtKeyUsage
	if slices.Contains(usage, x509.ExtKeyUsageServerAuth) && slices.Contains(usage, x509.ExtKeyUsageClientAuth) {
		return nil
	}
	return errors.New("the certificate is not valid for both servers and clients (extendedKeyUsage = serverAuth, clientAuth), and no " +
		"shared secret distinguishes this cluster's nodes from its clients")
}

// guarded reports whether connections prove who is at their other end.
func (o *Options) guarded() bool { return len(o.Secret) > 0 || o.TLS != nil }

// checkAddr refuses to leave the machine unguarded.
func (o *Options) checkAddr(addr string) error {
	if o.guarded() && !o.LoopbackOnly {
		return nil
	}
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return err
	}
	if ip := net.ParseIP(host); ip != nil && ip.IsLoopback() {
		return nil
	}
	return fmt.Errorf("the address %s of the controller listener is not a loopback address: %w", addr, ErrUnguarded)
}
