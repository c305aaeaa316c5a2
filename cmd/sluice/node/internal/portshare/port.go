package portshare

import (
	"cmp"
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// backlog bounds the connections that wait for their first bytes, and those that wait for each listener's Accept.
	backlog = 4096
	// peekTimeout is how long a connection may be silent before it goes to the port's owner.
	peekTimeout = 3 * time.Second
	// maxPeek is far more than the TLS hello of a peer.
	maxPeek = 8 << 10
)

// Options describe the use of a port.
type Options struct {
	// ClientPort is true if the port belongs to the clients. The owner gets the connections that cannot be classified.
	ClientPort bool
	// Backlog replaces the default backlog unless it is 0.
	Backlog int
}

// Port divides the connections of a socket between two listeners.
type Port struct {
	o       Options
	socket  net.Listener
	peers   *listener
	clients atomic.Pointer[listener]
	backlog int
	running sync.WaitGroup
}

// New takes over a socket and starts to accept.
func New(socket net.Listener, o Options) *Port { return newPort(socket, o, cmp.Or(o.Backlog, backlog)) }

func newPort(socket net.Listener, o Options, backlog int) *Port {
	p := &Port{o: o, socket: socket, backlog: backlog}
	p.peers = newListener(context.Background(), socket.Addr(), backlog)
	p.running.Go(p.accept)
	return p
}

// Peers returns the listener for peers. Closing it closes the port.
func (p *Port) Peers() net.Listener { return peerListener{p.peers, p} }

// Clients returns a listener for Kafka clients. While none is open, a client port closes their connections, and another
// port passes them to the peers.
func (p *Port) Clients() net.Listener {
	l := newListener(p.peers.open, p.socket.Addr(), p.backlog)
	p.clients.Store(l)
	return l
}

// accept never waits for the clients, so that neither a connection rate limit nor silent connections keep a peer out.
func (p *Port) accept() {
	recent := make([]context.CancelFunc, p.backlog)
	for at := 0; ; at = (at + 1) % len(recent) {
		conn, err := p.socket.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil { // The transport logs it and pauses.
			p.peers.deliver(accepted{err: err})
			continue
		}
		if recent[at] != nil {
			recent[at]() // If the oldest connection is still silent, it goes to the port's owner now.
		}
		ctx, cancel := context.WithTimeout(p.peers.open, peekTimeout)
		recent[at] = cancel
		p.running.Go(func() {
			defer cancel()
			p.route(conn, peek(ctx, conn))
		})
	}
}

func (p *Port) route(conn net.Conn, k kind) {
	isPeer := k == peer || (k == undecided && !p.o.ClientPort)
	if clients := p.clients.Load(); !isPeer && clients != nil && clients.deliver(accepted{conn: conn}) {
		return
	}
	if (isPeer || !p.o.ClientPort) && p.peers.deliver(accepted{conn: conn}) {
		return
	}
	_ = conn.Close()
}

// peek classifies a connection without consuming its bytes. It waits for them until ctx ends.
func peek(ctx context.Context, conn net.Conn) kind {
	if p, ok := conn.(peeker); ok {
		return peekInMemory(ctx, p)
	}
	socket, ok := conn.(syscall.Conn)
	if !ok {
		return undecided
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return undecided
	}
	result, first := undecided, make([]byte, maxPeek)
	look := func(fd uintptr) (done bool) {
		n, _, err := unix.Recvfrom(int(fd), first, unix.MSG_PEEK)
		if err != nil {
			return !errors.Is(err, unix.EAGAIN)
		}
		if result = classify(first[:n]); result == undecided && n == maxPeek {
			result = client
		}
		return n == 0 || result != undecided
	}
	// A failed deadline or read means that the connection is closed, which its next owner finds too.
	interrupted := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		_ = conn.SetReadDeadline(time.Unix(1, 0))
		close(interrupted)
	})
	_ = raw.Read(look)
	if !stop() {
		<-interrupted
		_ = conn.SetReadDeadline(time.Time{})
		_ = raw.Control(func(fd uintptr) { look(fd) }) // The deadline may have passed before the first look.
	}
	return result
}

// peeker is a connection of a test's network.
type peeker interface {
	// Peek waits until more than n bytes are unread, and returns them all.
	Peek(ctx context.Context, n int) ([]byte, error)
}

func peekInMemory(ctx context.Context, conn peeker) kind {
	for n := 0; n < maxPeek; {
		first, err := conn.Peek(ctx, n)
		n = min(len(first), maxPeek)
		if result := classify(first[:n]); result != undecided || err != nil {
			return result
		}
	}
	return client
}

type accepted struct {
	conn net.Conn
	err  error
}

// listener is one side of a Port.
type listener struct {
	addr    net.Addr
	queue   chan accepted
	waiting chan struct{} // a semaphore for deliver
	open    context.Context
	cancel  context.CancelFunc
}

func newListener(parent context.Context, addr net.Addr, backlog int) *listener {
	l := &listener{addr: addr, queue: make(chan accepted), waiting: make(chan struct{}, backlog)}
	l.open, l.cancel = context.WithCancel(parent)
	return l
}

// deliver waits for Accept. It returns false if the listener is closed or its backlog is full.
func (l *listener) deliver(a accepted) bool {
	select {
	case l.waiting <- struct{}{}:
		defer func() { <-l.waiting }()
	default:
		return false
	}
	select {
	case l.queue <- a:
		return true
	case <-l.open.Done():
		return false
	}
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case a := <-l.queue:
		return a.conn, a.err
	case <-l.open.Done():
		return nil, net.ErrClosed
	}
}

func (l *listener) Addr() net.Addr { return l.addr }

func (l *listener) Close() error {
	l.cancel()
	return nil
}

type peerListener struct {
	*listener
	port *Port
}

func (l peerListener) Close() error {
	l.cancel()
	err := l.port.socket.Close()
	l.port.running.Wait()
	return err
}
