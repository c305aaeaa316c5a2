package node

import (
	"context"
	"net"
	"net/http"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/kafkaproto/isolate"
	"github.com/sluicelog/sluice/kafkaproto/network"
	"github.com/sluicelog/sluice/kafkaproto/network/memnet"
	"github.com/sluicelog/sluice/kafkaproto/ports"
)

// Both are nil, which means the kernel, except in the process of a test on virtual time.
var (
	virtualNet  *memnet.Network
	testNetwork network.Network
)

// isolated runs a test that starts a cluster or waits for a timer on virtual time and a network in memory.
func isolated(t *testing.T, body func(t *testing.T)) {
	t.Helper()
	isolate.Test(t, func(t *testing.T) {
		if isolate.Virtual() {
			virtualNet = memnet.New()
			testNetwork = virtualNet.Host("test")
		}
		body(t)
	})
}

func freePorts(t *testing.T, n int) []int {
	t.Helper()
	if virtualNet == nil {
		return ports.Free(t, n)
	}
	free := make([]int, n)
	for i := range free {
		free[i] = virtualNet.FreePort()
	}
	return free
}

func listenLoopback() (net.Listener, error) {
	return network.Listen(testNetwork, net.ListenConfig{}, "127.0.0.1:0")
}

func dialTCP(address string) (net.Conn, error) {
	return network.Dial(context.Background(), testNetwork, net.Dialer{}, address)
}

func kafkaDialer() kgo.Opt {
	return kgo.Dialer(func(ctx context.Context, _, address string) (net.Conn, error) {
		return network.Dial(ctx, testNetwork, net.Dialer{}, address)
	})
}

func httpClient() *http.Client {
	return &http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: network.ForHTTP(testNetwork)}}
}
