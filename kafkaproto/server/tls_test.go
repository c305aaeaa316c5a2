package server

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"io"
	"math/big"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// certs is an authority with a server's and a client's certificate.
type certs struct {
	roots                   *x509.CertPool
	serverKey, clientKeyPEM tls.Certificate
}

func newCerts(t testing.TB) *certs {
	t.Helper()
	c := &certs{roots: x509.NewCertPool()}
	der, key := c.sign(t, "test authority", nil, nil)
	ca, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	c.roots.AddCert(ca)
	issue := func(name string) tls.Certificate {
		der, private := c.sign(t, name, ca, key)
		return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: private}
	}
	c.serverKey = issue("localhost")
	c.clientKeyPEM = issue("client")
	return c
}

// sign makes a certificate; without a parent it is an authority of its own.
func (c *certs) sign(
	t testing.TB, name string, parent *x509.Certificate, by *ecdsa.PrivateKey,
) ([]byte, *ecdsa.PrivateKey) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	serial, _ := rand.Int(rand.Reader, big.NewInt(1<<60))
	tmpl := &x509.Certificate{
		SerialNumber: serial, Subject: pkix.Name{CommonName: name},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		DNSNames:    []string{name},
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	if parent == nil {
		tmpl.IsCA, tmpl.BasicConstraintsValid, tmpl.KeyUsage = true, true, x509.KeyUsageCertSign
		parent, by = tmpl, key
	}
	der, err := x509.CreateCertificate(rand.Reader, tmpl, parent, &key.PublicKey, by)
	if err != nil {
		t.Fatal(err)
	}
	return der, key
}

func (c *certs) server(t testing.TB) *tls.Config {
	t.Helper()
	return &tls.Config{Certificates: []tls.Certificate{c.serverKey}}
}

func (c *certs) client() *tls.Config {
	return &tls.Config{RootCAs: c.roots, ServerName: "localhost"}
}

func dialTLS(t testing.TB, s *Server, conf *tls.Config) *client {
	t.Helper()
	c := dialRaw(t, s)
	session := tls.Client(c.Conn, conf)
	return &client{t, session}
}

func dialRaw(t testing.TB, s *Server) *client {
	t.Helper()
	nc, err := net.Dial("tcp", s.Addrs()["ssl"].String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = nc.Close() })
	_ = nc.SetDeadline(time.Now().Add(20 * time.Second))
	return &client{t, nc}
}

func startTLS(t testing.TB, serve func(*Request), conf *tls.Config, o Options) *Server {
	t.Helper()
	o.Listeners = []Listener{{Name: "ssl", Protocol: SSL, Addr: "127.0.0.1:0", TLS: conf}}
	return startServer(t, serve, o)
}

func TestTLS(t *testing.T) {
	certs := newCerts(t)
	s := startTLS(t, func(r *Request) {
		if r.Conn.TLS() == nil || !r.Conn.TLS().HandshakeComplete {
			t.Error("the handler sees no TLS state")
		}
		echo(r)
	}, certs.server(t), Options{Poison: true})
	c := dialTLS(t, s, certs.client())
	big := pattern(1 << 20)
	for range 3 {
		c.send([]byte("small"), big, []byte("last"))
		c.want("small")
		if string(c.recv()) != string(big) {
			t.Fatal("a large frame comes back changed")
		}
		c.want("last")
	}
}

// TestTLSFail: the earlier answer and a proper end of the session arrive.
func TestTLSFail(t *testing.T) {
	certs := newCerts(t)
	s := startTLS(t, func(r *Request) {
		if string(r.Frame) == "bad" {
			r.Fail("bad")
			return
		}
		echo(r)
	}, certs.server(t), Options{})
	c := dialTLS(t, s, certs.client())
	c.send([]byte("good"), []byte("bad"))
	c.want("good")
	if b, err := io.ReadAll(c); err != nil || len(b) > 0 {
		t.Fatalf("after the answer: %d bytes, %v; want the end of the session", len(b), err)
	}
}

func TestMutualTLS(t *testing.T) {
	certs := newCerts(t)
	conf := certs.server(t)
	conf.ClientAuth = tls.RequireAndVerifyClientCert
	conf.ClientCAs = certs.roots
	var log lines
	s := startTLS(t, func(r *Request) {
		r.ReplyBuf([]byte(r.Conn.TLS().VerifiedChains[0][0].Subject.CommonName), nil)
	}, conf, Options{Logger: log.logger()})

	with := certs.client()
	with.Certificates = []tls.Certificate{certs.clientKeyPEM}
	c := dialTLS(t, s, with)
	c.send([]byte("who am I"))
	c.want("client")
	c.Close()
	stranger := newCerts(t)
	foreign := certs.client()
	foreign.Certificates = []tls.Certificate{stranger.clientKeyPEM}
	for _, conf := range []*tls.Config{certs.client(), foreign} {
		c := dialTLS(t, s, conf)
		_, _ = c.Write(frame([]byte("x")))
		if _, err := readFrame(c); err == nil {
			t.Fatal("a client without our certificate is served")
		}
	}
	eventually(t, "one line", func() bool { return len(log.all()) == 1 })
}

const (
	proxyV1 = "PROXY TCP4 127.0.0.1 127.0.0.1 49152 9092\r\n"
	proxyV2 = "\r\n\r\n\x00\r\nQUIT\n\x21\x11\x00\x0c\x7f\x00\x00\x01\x7f\x00\x00\x01\xc0\x00\x23\x84"
)

// TestNoTLS: plain bytes on an SSL listener get a clear line, browsers a hint, port checks none.
func TestNoTLS(t *testing.T) {
	certs := newCerts(t)
	for _, tc := range []struct{ name, send, answer, line string }{
		{"kafka", string(frame([]byte("\x00\x12\x00\x03\x00\x00\x00\x01"))), "", "is not using TLS"},
		{"http", "GET / HTTP/1.1\r\n\r\n", httpHint, "plain HTTP"},
		{"proxy 1", proxyV1, "", "turn it off in the load balancer"},
		{"proxy 2", proxyV2, "", "turn it off in the load balancer"},
		{"peer", "sluP\x01", "", "sluice.seeds"},
		{"port check", "", "", ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			var log lines
			var obs counts
			s := startTLS(t, echo, certs.server(t), Options{Logger: log.logger(), Observer: &obs})
			c := dialRaw(t, s)
			_, _ = io.WriteString(c, tc.send)
			_ = c.Conn.(*net.TCPConn).CloseWrite()
			got, _ := io.ReadAll(c)
			// A TLS server answers plain bytes with an alert record; the hint must be there.
			if !strings.Contains(string(got), tc.answer) {
				t.Fatalf("answer %q, want %q", got, tc.answer)
			}
			eventually(t, "counted", func() bool {
				return obs.why(RefusedHandshake) == 1 && s.Conns() == 0
			})
			if tc.line == "" {
				if len(log.all()) != 0 {
					t.Fatalf("log is %q, want nothing", log.all())
				}
				return
			}
			if got := log.all(); len(got) != 1 || !strings.Contains(got[0], tc.line) {
				t.Fatalf("log is %q, want one line with %q", got, tc.line)
			}
		})
	}
}

// TestHandshakeStall: who connects and stays silent is closed.
func TestHandshakeStall(t *testing.T) {
	certs := newCerts(t)
	var obs counts
	s := startTLS(t, echo, certs.server(t), Options{
		HandshakeTimeout: 400 * time.Millisecond, Observer: &obs,
	})
	silent := dialRaw(t, s)
	silent.wantEnd()
	eventually(t, "counted", func() bool { return obs.why(RefusedHandshake) == 1 })
	// The handshake's deadline is not the session's.
	c := dialTLS(t, s, certs.client())
	c.send([]byte("x"))
	c.want("x")
	time.Sleep(450 * time.Millisecond)
	c.send([]byte("still here"))
	c.want("still here")
}

// TestShutdownInHandshake: a handshake under way does not hold Shutdown.
func TestShutdownInHandshake(t *testing.T) {
	certs := newCerts(t)
	s := startTLS(t, echo, certs.server(t), Options{})
	dialRaw(t, s)
	eventually(t, "connected", func() bool { return s.Conns() == 1 })
	if err := s.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// TestTLSIdle: a read deadline that fires early leaves the session whole.
func TestTLSIdle(t *testing.T) {
	certs := newCerts(t)
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t, echo, Options{IdleTimeout: time.Minute, Listeners: []Listener{
			{Name: "ssl", Protocol: SSL, TLS: certs.server(t)},
		}})
		a, b := net.Pipe()
		if err := s.ServeConn("ssl", b); err != nil {
			t.Fatal(err)
		}
		conf := certs.client()
		conf.InsecureSkipVerify = true // the bubble's clock is before the certificate
		session := tls.Client(a, conf)
		defer a.Close()
		if err := session.Handshake(); err != nil {
			t.Fatal(err)
		}
		c := &client{t, session}
		for range 5 {
			time.Sleep(50 * time.Second)
			c.send([]byte("alive"))
			c.want("alive")
		}
		if got := life(c); got != time.Minute {
			t.Fatalf("closed %v after the last request, want 1m", got)
		}
	})
}
