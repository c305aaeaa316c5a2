package transport

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/network"
)

// keepAlive finds a machine that vanished without a word when nothing is sent to it.
var keepAlive = net.KeepAliveConfig{Enable: true, Idle: 5 * time.Second, Interval: 2 * time.Second, Count: 3}

// control is asked by the net package with each address it is about to use, names resolved: without
// secret and TLS only the machine's own will do. loss, if not 0, is for setLossTime.
func (o *Options) control(loss time.Duration) func(network, addr string, c syscall.RawConn) error {
	return func(_, addr string, c syscall.RawConn) error {
		if err := o.checkAddr(addr); err != nil || loss == 0 {
			return err
		}
		return setLossTime(c, loss)
	}
}

// dial makes a connection. Those that may be left unread for a while get the time for it.
func (t *TCP) dial(ctx context.Context, addr string, r role, security *Options) (net.Conn, error) {
	if t.opt.dial != nil {
		return t.opt.dial(ctx, addr)
	}
	loss := lossTime
	if r.data() {
		loss = stallTime
	}
	d := net.Dialer{KeepAliveConfig: keepAlive, Control: security.control(loss)}
	conn, err := network.Dial(ctx, t.opt.Network, d, addr)
	if err != nil {
		return nil, err
	}
	if c, ok := conn.(*net.TCPConn); ok {
		_ = c.SetNoDelay(true)
	}
	return conn, nil
}

// channelLabel is for the key material that ties a handshake to its TLS connection.
const channelLabel = "EXPORTER-sluice-peer"

// secureDial puts TLS over conn, if there is to be any, and checks who answers. It gives conn back in
// any case.
func (o *Options) secureDial(ctx context.Context, conn net.Conn, addr string, to kafkaproto.NodeID, p *party) (net.Conn, error) {
	if o.TLS == nil {
		return conn, nil
	}
	conf, err := o.tlsNow(&tls.ClientHelloInfo{})
	if err != nil {
		return conn, err
	}
	conf.NextProtos = []string{ALPN, o.protocol()}
	if conf.ServerName == "" {
		if conf.ServerName, _, err = net.SplitHostPort(addr); err != nil {
			return conn, err
		}
	}
	if verify := o.VerifyServer; verify != nil {
		conf.InsecureSkipVerify = true
		conf.VerifyConnection = func(s tls.ConnectionState) error {
			return verify(s.PeerCertificates, conf.RootCAs, conf.ServerName)
		}
	}
	c := tls.Client(conn, conf)
	if err := c.HandshakeContext(ctx); err != nil {
		return conn, fmt.Errorf("TLS: %w", err)
	}
	state := c.ConnectionState()
	if err := o.admit(state, to, conn.RemoteAddr()); err != nil {
		return c, fmt.Errorf("TLS: %w", err)
	}
	p.channel, err = state.ExportKeyingMaterial(channelLabel, nil, 32)
	return c, err
}

// reportRejection logs a failure of authentication or an old release, once a minute per address. A broker that looks for
// its cluster retries forever, and would otherwise report only that a seed does not respond.
func (t *TCP) reportRejection(addr string, err error) {
	why, _ := errors.AsType[refusal](err)
	if why == refusedRelease && t.strays.firstOf(addr) {
		t.opt.Logger.Error("another broker's release is too old", "addr", addr, "error", err)
	}

	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	persistent := t.secrets.of(addr).mismatches > 2 // A node that stops also closes a connection without a response.
	if (why.unauthenticated() || untrusted || persistent) && t.strays.firstOf(addr) {
		msg := "failed to authenticate with another broker; check that both use TLS or neither does, the peer secret or " +
			"SASL credentials, and the certificates; to change them in a running cluster, see `sluice docs security/tls`"
		closed := errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET)
		if closed && !why.unauthenticated() && !untrusted { // From here, a single node looks like a peer that differs in its use of TLS.
			msg = "another broker closed the connection during the handshake, and its log says why; if it runs as a single node, " +
				"restart it with its own peer address in sluice.seeds; otherwise compare the use of TLS and the cluster and security settings"
		}
		t.opt.Logger.Warn(msg, "addr", addr, "error", err)
	}
}

// guard watches a connection for stalls.
func (t *TCP) guard(conn net.Conn) *guard {
	return &guard{clock: t.opt.Clock, conn: conn, after: stallTime}
}
