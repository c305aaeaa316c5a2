package transport

import (
	"context"
	"io"
	"net"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/network/memnet"
)

// oneName is a network in which every name has the same addresses. A dial takes the first.
type oneName struct {
	*memnet.Host
	ips atomic.Pointer[[]netip.Addr]
}

func (n *oneName) LookupNetIP(context.Context, string, string) ([]netip.Addr, error) {
	return *n.ips.Load(), nil
}

func (n *oneName) Dial(ctx context.Context, d net.Dialer, addr string) (net.Conn, error) {
	if nameIn(addr) != "" {
		addr = (&target{addr: addr, ip: (*n.ips.Load())[0]}).socket()
	}
	return n.Host.Dial(ctx, d, addr)
}

func TestConnectionsAvoidTwin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		original, twin := netip.MustParseAddr("127.0.0.2"), netip.MustParseAddr("127.0.0.3")
		names := &oneName{Host: memnet.New().Host("all")}
		start := func(cluster string, node kafkaproto.NodeID, ip string) *TCP {
			tcp, err := NewTCP(Options{ClusterID: cluster, Node: node, Incarnation: 1, Listen: ip + ":9093", Secret: testSecret, Network: names})
			if err != nil {
				t.Fatal(err)
			}
			tcp.Start(&recorder{stream: func(context.Context, kafkaproto.NodeID, uint16, []byte) (io.ReadCloser, error) {
				return io.NopCloser(strings.NewReader(ip)), nil
			}})
			t.Cleanup(func() { _ = tcp.Close() })
			return tcp
		}
		one := start("c", 1, "127.0.0.1")
		start("c", 2, original.String())
		start("", NoNode, twin.String())

		names.ips.Store(&[]netip.Addr{twin, original})
		one.SetPeers(map[kafkaproto.NodeID]Peer{2: {Addr: "two:9093"}})
		time.Sleep(time.Second)
		if _, err := one.Call(t.Context(), 2, 1, nil); err != nil {
			t.Fatalf("the second address of the name: %v", err)
		}

		// The first stream opens a new connection.
		names.ips.Store(&[]netip.Addr{twin})
		stream, err := one.OpenStream(t.Context(), 2, 1, nil)
		if err != nil {
			t.Fatalf("after the name has moved: %v", err)
		}
		defer stream.Close()
		if got, err := io.ReadAll(stream); string(got) != original.String() {
			t.Errorf("the stream came from %q (%v)", got, err)
		}
	})
}
