package node

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/isolate"
	"github.com/sluicelog/sluice/kafkaproto/network/memnet"
)

// onNamedHosts runs a test whose brokers each have an IP address, and find each other through a name service.
func onNamedHosts(t *testing.T, body func(t *testing.T, h *namedHosts)) {
	t.Helper()
	isolated(t, func(t *testing.T) {
		if virtualNet == nil {
			t.Skip("needs the build tag synctests")
		}

		h := &namedHosts{t: t, secret: filepath.Join(t.TempDir(), "secret"), names: map[string][]*pod{}}
		if err := os.WriteFile(h.secret, []byte("a secret that all nodes share"), 0o600); err != nil {
			t.Fatal(err)
		}
		body(t, h)
	})
}

type namedHosts struct {
	t      *testing.T
	secret string
	pods   []*pod

	mu    sync.Mutex
	names map[string][]*pod
	conns []net.Conn // at the end that has dialled
}

// dropConnectionsTo ends the connections to a pod as the kernel does when nothing is acknowledged.
func (h *namedHosts) dropConnectionsTo(p *pod) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, conn := range h.conns {
		if conn.RemoteAddr().(*net.TCPAddr).AddrPort().Addr().Unmap() == p.ip {
			_ = conn.Close()
		}
	}
}

// point sets the addresses of a name.
func (h *namedHosts) point(name string, to ...*pod) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.names[name] = to
}

// pod is an IP address with a data directory.
type pod struct {
	hosts    *namedHosts
	ip       netip.Addr
	dir      string
	settings map[string]string
	clock    clock.Clock // nil for the system's
	onFailed func(error)

	process *memnet.Host
	log     *output
	cancel  context.CancelFunc
	started chan struct{} // closed when node or err is set
	node    *Node
	err     error
}

// add creates a pod with an empty data directory. A dedicated controller has no client listener.
func (h *namedHosts) add(settings map[string]string) *pod {
	p := &pod{hosts: h, ip: netip.AddrFrom4([4]byte{127, 0, 0, byte(11 + len(h.pods))}), dir: h.t.TempDir(), settings: settings}
	h.pods = append(h.pods, p)
	h.t.Cleanup(p.kill)
	return p
}

// launch starts the broker, and does not wait for it.
func (p *pod) launch() {
	t := p.hosts.t
	values := map[string]string{
		"listeners": fmt.Sprintf("PLAINTEXT://%s:9092", p.ip), "sluice.peer.listener": fmt.Sprint(p.ip, ":9093"),
		"sluice.http.listeners": "", "sluice.peer.secret.file": p.hosts.secret, "sluice.wal.max.bytes": "1048576",
	}
	if p.settings["process.roles"] == "controller" {
		values["listeners"] = fmt.Sprintf("CONTROLLER://%s:9093", p.ip)
		delete(values, "sluice.peer.listener")
	}
	maps.Copy(values, p.settings)
	static, _, err := config.NewStatic(config.Layer{Name: "test", Values: values})
	if err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithCancel(context.Background())
	p.process, p.cancel = virtualNet.Host(p.ip.String()), cancel
	p.log, p.started = &output{}, make(chan struct{})
	logs := slog.NewMultiHandler(slog.NewTextHandler(p.log, nil), slog.NewTextHandler(isolate.Log(t), nil))
	o := Options{Static: static, Dir: p.dir, Logger: slog.New(logs).With("pod", p.ip), OnFailed: p.onFailed}
	o.Machine = Machine{Network: podNetwork{p.process, p}, Clock: p.clock}
	go func() {
		defer close(p.started)
		p.node, p.err = Start(ctx, o)
	}()
}

// ended reports whether the start ends within a time.
func (p *pod) ended(within time.Duration) bool {
	select {
	case <-p.started:
		return true
	case <-time.After(within):
		return false
	}
}

func (p *pod) kill() {
	if p.process == nil {
		return
	}

	p.process.Kill()
	p.cancel()
	<-p.started
	if p.node != nil {
		_ = p.node.Disconnect() // The network has closed the listeners.
		stop(p.hosts.t, p.node)
	}
	p.process, p.node = nil, nil
}

// ready waits until the pods serve clients, and returns their nodes.
func (h *namedHosts) ready(pods ...*pod) (nodes []*Node) {
	h.t.Helper()
	for _, p := range pods {
		if !p.ended(time.Minute) || p.err != nil {
			h.t.Fatalf("%s is not ready: %v\n%s", p.ip, p.err, p.log)
		}
		nodes = append(nodes, p.node)
	}
	return nodes
}

// podNetwork resolves the names of namedHosts. A pod finds its own address first.
type podNetwork struct {
	*memnet.Host
	pod *pod
}

func (n podNetwork) LookupNetIP(_ context.Context, _, host string) (ips []netip.Addr, _ error) {
	if ip, err := netip.ParseAddr(host); err == nil {
		return []netip.Addr{ip}, nil
	}

	h := n.pod.hosts
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, p := range h.names[host] {
		if p == n.pod {
			ips = slices.Insert(ips, 0, p.ip)
		} else {
			ips = append(ips, p.ip)
		}
	}
	if ips == nil {
		return nil, &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
	}
	return ips, nil
}

func (n podNetwork) Dial(ctx context.Context, d net.Dialer, address string) (conn net.Conn, _ error) {
	host, port, _ := net.SplitHostPort(address)
	ips, err := n.LookupNetIP(ctx, "ip", host)
	for _, ip := range ips {
		if conn, err = n.Host.Dial(ctx, d, net.JoinHostPort(ip.String(), port)); err == nil {
			h := n.pod.hosts
			h.mu.Lock()
			h.conns = append(h.conns, conn)
			h.mu.Unlock()
			break
		}
	}
	return conn, err
}
