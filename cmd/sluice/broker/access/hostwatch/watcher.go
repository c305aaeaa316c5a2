package hostwatch

import (
	"cmp"
	"context"
	"errors"
	"net"
	"sync"
	"syscall"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/network"
)

const (
	// quietLimit is the wait without a packet that starts a probe. It holds a keepalive and its round trip.
	quietLimit = 2 * time.Second
	// probeLimit holds a lost SYN and its retransmission.
	probeLimit = 3 * time.Second
	// askLimit is the time in which the other brokers must say that one is down. The allowance adds their distance.
	askLimit = time.Second
	// dialLimit applies once a dial has shown how long one takes. It excludes the lookup of the name.
	dialLimit = quietLimit + probeLimit
	// redialLimit applies for avoidFor after a broker has vanished. Until its cluster notices that, clients keep returning to it.
	redialLimit = 250 * time.Millisecond
	avoidFor    = 10 * time.Second
	// tolerateFor is the time in which a broker is not given up twice, so that a retry succeeds on a link that is only congested.
	tolerateFor = time.Minute
)

// keepAlive only elicits packets. With Linux's largest count, the kernel gives up about as late as with Go's defaults.
var keepAlive = net.KeepAliveConfig{Enable: true, Idle: time.Second, Interval: time.Second, Count: 127}

// WatchWith is Memory.Watch, and also gives up a broker that keeps a client waiting if dropped reports that its cluster has
// declared it down. dropped gets a dialed address.
func WatchWith(n network.Network, dropped func(ctx context.Context, address string) bool) network.Network {
	return &watcher{under: n, dropped: dropped, memory: new(Memory), hosts: make(map[string]*host)}
}

type watcher struct {
	under   network.Network
	dropped func(context.Context, string) bool // or nil
	memory  *Memory
	// own has only this watcher's part of memory. Another client's loss must not end the tolerance for its retries.
	own Memory

	mu    sync.Mutex
	hosts map[string]*host // by IP address and port, which several names may share
	// allowance extends each limit for a distant cluster. It is twice the time of the last successful dial, or 0 before it.
	allowance time.Duration
}

// Listen implements network.Network.
func (w *watcher) Listen(config net.ListenConfig, address string) (net.Listener, error) {
	return network.Listen(w.under, config, address)
}

// Dial implements network.Network.
func (w *watcher) Dial(ctx context.Context, dialer net.Dialer, address string) (net.Conn, error) {
	dialer.KeepAliveConfig = keepAlive
	if limit := w.limitOf(address); limit > 0 {
		dialer.Timeout = min(cmp.Or(dialer.Timeout, limit), limit)
	}

	began := time.Now()
	opened, err := network.Dial(ctx, w.under, dialer, address)
	took := time.Since(began)

	w.mu.Lock()
	defer w.mu.Unlock()
	if err != nil {
		// franz-go repeats a dial that has timed out, before it tries another broker.
		if took > probeLimit+w.allowance && isSilence(err) {
			w.noteVanished(address)
		}
		return nil, err
	}

	w.allowance = 2 * took
	return w.adoptLocked(opened, address), nil
}

func (w *watcher) noteVanished(address string) {
	w.own.add(address)
	w.memory.add(address)
}

// limitOf returns the time for a dial, or 0 to leave it to the caller.
func (w *watcher) limitOf(address string) time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()

	switch since := time.Since(w.memory.vanishedAt(address)); {
	case since < avoidFor:
		return redialLimit + cmp.Or(w.allowance, time.Second)
	case since < tolerateFor || w.allowance == 0:
		return 0
	}
	return dialLimit + w.allowance
}

func (w *watcher) adoptLocked(opened net.Conn, dialed string) net.Conn {
	address := opened.RemoteAddr().String()
	h := w.hosts[address]
	if h == nil {
		ctx, stop := context.WithCancel(context.Background())
		h = &host{watcher: w, address: address, conns: make(map[*conn]struct{}), stop: stop}
		w.hosts[address] = h
		go h.watch(ctx)
	}

	c := &conn{Conn: opened, host: h, dialed: dialed, opened: time.Now()}
	h.conns[c] = struct{}{}
	h.received.Store(true)
	return c
}

func (w *watcher) forget(c *conn) {
	w.mu.Lock()
	defer w.mu.Unlock()

	h := c.host
	delete(h.conns, c)
	if len(h.conns) == 0 && w.hosts[h.address] == h {
		h.stop()
		delete(w.hosts, h.address)
	}
}

// isSilence reports whether a dial failed because the machine did not respond. On a local network, a failed ARP lookup shows that.
func isSilence(err error) bool {
	failure, ok := errors.AsType[net.Error](err)
	return (ok && failure.Timeout()) || errors.Is(err, syscall.EHOSTUNREACH) || errors.Is(err, syscall.EHOSTDOWN)
}
