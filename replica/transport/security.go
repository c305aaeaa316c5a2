package transport

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/task"
)

// maxFailureDelay leaves a node time to dial again with another credential.
const maxFailureDelay = 500 * time.Millisecond

var errPlaintext = errors.New("the peer connected without TLS, which this node requires")

// securities returns the security configurations: o itself, and then its alternates.
func (o *Options) securities() []*Options {
	all := []*Options{o}
	for i := range o.Alternates {
		all = append(all, &o.Alternates[i])
	}
	return all
}

// replayConn returns bytes that were already read from a connection, and then the rest.
type replayConn struct {
	net.Conn
	r io.Reader
}

func (c replayConn) Read(b []byte) (int, error) { return c.r.Read(b) }

// acceptance authenticates one accepted connection. The peer must satisfy all of one configuration: the TLS of one and
// the secret of another do not add up.
type acceptance struct {
	in         *inbound
	candidates []*Options // that the connection may still satisfy
	denied     error      // why its certificate was rejected
}

// secure adds TLS if the peer asks for it, and prepares p. It returns the stream on which the handshake continues.
func (a *acceptance) secure(p *party) (net.Conn, error) {
	in := a.in
	in.conn, a.candidates = in.raw, in.t.opt.securities()
	if _, ok := in.raw.RemoteAddr().(*net.TCPAddr); ok {
		addr := in.raw.RemoteAddr().String()
		if !a.keep(func(s *Options) bool { return s.checkAddr(addr) == nil }) {
			return nil, in.t.opt.checkAddr(addr)
		}
	}
	var first [4]byte
	if _, err := io.ReadFull(in.raw, first[:]); err != nil {
		return nil, err
	}
	var stream net.Conn = replayConn{in.raw, io.MultiReader(bytes.NewReader(first[:]), in.raw)}
	switch plain := IsHello(first); {
	case !a.keep(func(s *Options) bool { return (s.TLS == nil) == plain }):
		if plain {
			return nil, errPlaintext
		}
		return nil, foreign(first)
	case !plain:
		c := tls.Server(stream, &tls.Config{MinVersion: tls.VersionTLS13, GetConfigForClient: a.tlsConfig})
		if a.denied = c.HandshakeContext(in.ctx); a.denied != nil {
			return nil, fmt.Errorf("TLS: %w", a.denied)
		}
		in.conn, stream, in.certified = c, c, new(c.ConnectionState())
		var err error
		if p.channel, err = in.certified.ExportKeyingMaterial(channelLabel, nil, 32); err != nil {
			return nil, err
		}
	}
	p.secret, p.others, p.check = nil, nil, a.check
	for _, s := range a.candidates {
		if p.secretOptional = p.secretOptional || len(s.Secret) == 0; len(s.Secret) > 0 {
			p.secret, p.others = s.Secret, append(append(p.others, s.Secret), s.OtherSecrets...)
		}
	}
	return stream, nil
}

// keep narrows the candidates to those that fit. If none does, it changes nothing and returns false.
func (a *acceptance) keep(fits func(*Options) bool) bool {
	kept := slices.DeleteFunc(slices.Clone(a.candidates), func(s *Options) bool { return !fits(s) })
	if len(kept) > 0 {
		a.candidates = kept
	}
	return len(kept) > 0
}

// tlsConfig presents the certificate of the configuration that the peer names, or else of the first.
func (a *acceptance) tlsConfig(hello *tls.ClientHelloInfo) (*tls.Config, error) {
	a.keep(func(s *Options) bool { return slices.Contains(hello.SupportedProtos, s.protocol()) })
	c, err := a.candidates[0].tlsNow(hello)
	if err == nil && len(a.candidates) > 1 { // admit verifies the certificate once the secret has selected a configuration.
		c.ClientAuth, c.ClientCAs = tls.RequestClientCert, nil
	}
	return c, err
}

// check compares a proof. The connections of one address take turns, and a wrong proof keeps the turn for the failure
// delay, so that parallel connections do not speed up guessing.
func (a *acceptance) check(compare func() bool) bool {
	t := a.in.t
	select {
	case a.in.turn <- struct{}{}:
		defer func() { <-a.in.turn }()
	case <-a.in.ctx.Done():
		return false
	}
	ok := compare()
	if !ok {
		task.Pause(t.opt.Clock, min(t.opt.FailureDelay, maxFailureDelay), t.ctx.Done())
	}
	return ok
}

// admit selects the first configuration that has the proven secret and accepts the peer's certificate.
func (a *acceptance) admit(h *hello, proven []byte) refusal {
	for _, s := range a.candidates {
		if !bytes.Equal(s.Secret, proven) && !slices.ContainsFunc(s.OtherSecrets, func(o []byte) bool { return bytes.Equal(o, proven) }) {
			continue
		}
		if a.denied = nil; a.in.certified != nil {
			if len(a.candidates) > 1 {
				a.denied = s.verifyClient(a.in.certified.PeerCertificates)
			}
			if a.denied == nil {
				a.denied = s.admit(*a.in.certified, h.From, a.in.raw.RemoteAddr())
			}
		}
		if a.denied == nil {
			a.in.security = s
			return a.in.t.register(a.in, h)
		}
	}
	return refusedIdentity
}

// verifyClient applies the check of a client's certificate that crypto/tls makes with the configuration of tlsNow.
func (o *Options) verifyClient(chain []*x509.Certificate) error {
	c, err := o.tlsNow(&tls.ClientHelloInfo{})
	switch {
	case err != nil || c.ClientAuth == tls.NoClientCert:
		return err
	case len(chain) == 0:
		return errors.New("no certificate")
	}
	verify := x509.VerifyOptions{Roots: c.ClientCAs, Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}
	for _, intermediate := range chain[1:] {
		verify.Intermediates.AddCert(intermediate)
	}
	_, err = chain[0].Verify(verify)
	return err
}

// protocol is the application protocol by which a dialling node names a configuration. It is offered besides ALPN.
func (o *Options) protocol() string { return fmt.Sprintf("%s/%.200s", ALPN, o.TLSName) }
