package process

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"net/http/httptest"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/kafkaproto/network"
	"github.com/sluicelog/sluice/kafkaproto/ports"
)

// World replaces the operating system's processes and network.
type World interface {
	// Network is that of the test's own clients and servers.
	Network() network.Network
	FreePort() int
	Start(*Cmd) Running
}

// Running is a started command.
type Running interface {
	Signal(syscall.Signal) error
	// Wait is called once.
	Wait() error
	PID() int
}

// world is nil outside a bubble. A test process runs at most one bubble, and nothing beside it.
var world World

// Install puts the rest of this test process into a world.
func Install(w World) { world = w }

// Simulated reports whether a World is installed.
func Simulated() bool { return world != nil }

func ownNetwork() network.Network {
	if world == nil {
		return nil
	}
	return world.Network()
}

// FreePort returns a loopback port that nothing listens on.
func FreePort(t testing.TB) int {
	t.Helper()
	if world == nil {
		return ports.Free(t, 1)[0]
	}
	return world.FreePort()
}

// Listen is net.Listen for TCP.
func Listen(address string) (net.Listener, error) {
	return network.Listen(ownNetwork(), net.ListenConfig{}, address)
}

// DialWith is net.Dialer.DialContext for TCP.
func DialWith(ctx context.Context, dialer net.Dialer, address string) (net.Conn, error) {
	return network.Dial(ctx, ownNetwork(), dialer, address)
}

// DialContext is the dial function of an HTTP or Kafka client.
func DialContext(ctx context.Context, _, address string) (net.Conn, error) {
	return DialWith(ctx, net.Dialer{Timeout: 10 * time.Second}, address)
}

// Dial is net.Dial for TCP.
func Dial(address string) (net.Conn, error) { return DialContext(context.Background(), "tcp", address) }

// DialTLS is tls.Dial for TCP.
func DialTLS(ctx context.Context, address string, config *tls.Config) (*tls.Conn, error) {
	conn, err := DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	if config.ServerName == "" {
		config = config.Clone()
		config.ServerName, _, _ = net.SplitHostPort(address) // The dial has checked the address.
	}
	secured := tls.Client(conn, config)
	if err := secured.HandshakeContext(ctx); err != nil {
		_ = conn.Close()
		return nil, err
	}
	return secured, nil
}

// KafkaTLS replaces kgo.DialTLSConfig.
func KafkaTLS(config *tls.Config) kgo.Opt {
	return kgo.Dialer(func(ctx context.Context, _, address string) (net.Conn, error) {
		conn, err := DialTLS(ctx, address, config)
		if err != nil {
			return nil, err
		}
		return conn, nil
	})
}

// NewClient is kgo.NewClient.
func NewClient(opts ...kgo.Opt) (*kgo.Client, error) {
	if world != nil {
		opts = append([]kgo.Opt{kgo.Dialer(DialContext)}, opts...)
	}
	return kgo.NewClient(opts...)
}

// HTTPClient returns a client that keeps no idle connections. config may be nil.
func HTTPClient(config *tls.Config) *http.Client {
	return &http.Client{Timeout: time.Minute, Transport: &http.Transport{DialContext: DialContext, TLSClientConfig: config, DisableKeepAlives: true}}
}

// NewServer is httptest.NewUnstartedServer. The server closes when the test ends. Reach it with HTTPClient.
func NewServer(t testing.TB, handler http.Handler) *httptest.Server {
	t.Helper()
	listener, err := Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: handler}}
	t.Cleanup(func() {
		server.CloseClientConnections()
		server.Close()
	})
	return server
}
