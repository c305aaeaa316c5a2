package cli

import (
	"context"
	"net"
	"os"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/kafkaproto/isolate"
	"github.com/sluicelog/sluice/kafkaproto/network"
	"github.com/sluicelog/sluice/kafkaproto/network/memnet"
)

// Both are zero, which means the kernel, except in the process of a test on virtual time.
var (
	virtualNet       *memnet.Network
	testSurroundings Surroundings
)

// isolated runs a test that starts several brokers or waits for a timer on virtual time and a network in memory.
func isolated(t *testing.T, body func(t *testing.T)) {
	t.Helper()
	// The cache of go test sees only what this process opens. For a directory it records each file's size and time.
	if _, err := os.ReadDir("testdata"); err != nil {
		t.Fatal(err)
	}
	isolate.Test(t, func(t *testing.T) {
		if isolate.Virtual() {
			virtualNet = memnet.New()
			testSurroundings.Network, testSurroundings.Hangups = virtualNet.Host("test"), make(chan os.Signal)
		}
		body(t)
	})
}

func listenLoopback() (net.Listener, error) {
	return network.Listen(testSurroundings.Network, net.ListenConfig{}, "127.0.0.1:0")
}

func dialTCP(ctx context.Context, _, address string) (net.Conn, error) {
	return network.Dial(ctx, testSurroundings.Network, net.Dialer{}, address)
}

func kafkaDialer() kgo.Opt { return kgo.Dialer(dialTCP) }
