package portshare

import (
	"bytes"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"testing"

	"github.com/sluicelog/sluice/replica/transport"
)

// capture keeps what a TLS client writes.
type capture struct {
	net.Conn
	written bytes.Buffer
}

func (c *capture) Write(p []byte) (int, error) { return c.written.Write(p) }
func (*capture) Read([]byte) (int, error)      { return 0, io.EOF }

func helloOf(config *tls.Config) []byte {
	var c capture
	config.ServerName = "broker"
	_ = tls.Client(&c, config).Handshake() // It fails after the hello.
	return c.written.Bytes()
}

func examples() map[string]kind {
	return map[string]kind{
		"sluP":                     peer,
		"\x00\x00\x00\x0a\x00\x12": client,
		"GET / HTTP/1.1":           client,
		string(helloOf(&tls.Config{MinVersion: tls.VersionTLS13, NextProtos: []string{transport.ALPN}})):                peer,
		string(helloOf(&tls.Config{MinVersion: tls.VersionTLS13})):                                                      client,
		string(helloOf(&tls.Config{MinVersion: tls.VersionTLS12})):                                                      client,
		string(helloOf(&tls.Config{MinVersion: tls.VersionTLS13, ClientSessionCache: tls.NewLRUClientSessionCache(1)})): client,
	}
}

// FuzzClassify checks that the division of the bytes into packets does not change the result.
func FuzzClassify(f *testing.F) {
	for first := range examples() {
		f.Add([]byte(first), uint16(len(first)/2))
	}
	f.Fuzz(func(t *testing.T, first []byte, n uint16) {
		if early := classify(first[:min(int(n), len(first))]); early != undecided && early != classify(first) {
			t.Errorf("kind %d after %d bytes, and %d after all", early, n, classify(first))
		}
	})
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestRoutes(t *testing.T) {
	socket, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	p := New(socket, Options{ClientPort: true})
	send := func(first string) net.Conn {
		conn, err := net.Dial("tcp", socket.Addr().String())
		must(t, err)
		t.Cleanup(func() { _ = conn.Close() })
		for _, part := range []string{first[:2], first[2:]} {
			_, err = io.WriteString(conn, part)
			must(t, err)
		}
		return conn
	}
	if _, err := send("\x00\x00\x00\x0a").Read(make([]byte, 1)); err == nil {
		t.Error("a client was served before its listener was open")
	}
	clients := p.Clients()
	for first, want := range examples() {
		if got := classify([]byte(first)); got != want {
			t.Fatalf("%.20q is of kind %d, want %d", first, got, want)
		}
		send(first)
		side := clients
		if want == peer {
			side = p.Peers()
		}
		conn, err := side.Accept()
		must(t, err)
		got := make([]byte, len(first))
		if _, err = io.ReadFull(conn, got); err != nil || string(got) != first {
			t.Errorf("read %.20q, %v; want %.20q", got, err, first)
		}
		must(t, conn.Close())
	}
	send("sl") // An undecided connection does not hold up Close.
	must(t, p.Peers().Close())
	if _, err := clients.Accept(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("Accept on a closed port: %v", err)
	}
}

// TestClientsDoNotKeepPeersOut fills the port with clients that are not accepted, as under a rate limit, and with silent ones.
func TestClientsDoNotKeepPeersOut(t *testing.T) {
	socket, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	p := newPort(socket, Options{ClientPort: true}, 2)
	p.Clients()
	const request = "\x00\x00\x00\x0a"
	var conn net.Conn
	for _, first := range []string{request, request, request, request, "", "", "", "", "sluP"} {
		conn, err = net.Dial("tcp", socket.Addr().String())
		must(t, err)
		defer func(c net.Conn) { _ = c.Close() }(conn)
		_, err = io.WriteString(conn, first)
		must(t, err)
	}
	got, err := p.Peers().Accept()
	must(t, err)
	if got.RemoteAddr().String() != conn.LocalAddr().String() {
		t.Errorf("the peers got %s, want %s", got.RemoteAddr(), conn.LocalAddr())
	}
	must(t, errors.Join(got.Close(), p.Peers().Close()))
}
