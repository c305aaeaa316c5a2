package portshare

import (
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
	// maxUndecided bounds the connections that are waiting for their first bytes or for Accept.
	maxUndecided = 1024
	// peekTimeout is how long a connection may be silent before it goes to the port's owner.
	peekTimeout = 3 * time.Second
	// maxPeek is far more than the TLS hello of a peer.
	maxPeek = 8 << 10
)

// Options describe the use of a port.
type Options struct {
	// ClientPort is true if the port belongs to the clients. The owner gets the connections that cannot be classified.
	ClientPort bool
	// OlderPeers reports whether a release before 0.3 may connect.
	OlderPeers func() bool
}

// Port divides the connections of a socket between two listeners.
type Port struct {
	o         Options
	socket    net.Listener
	peers     *listener
	clients   atomic.Pointer[listener]
	undecided chan struct{}
	running   sync.WaitGroup
}

// New takes over a socket and starts to accept.
func New(socket net.Listener, o Options) *Port {
	p := &Port{o: o, socket: socket, undecided: make(chan struct{}, maxUndecided)}
	p.peers = newListener(context.Background(), socket.Addr())
	p.running.Go(p.accept)
	return p
}

// Peers returns the listener for peers. Closing it closes the port.
func (p *Port) Peers() net.Listener { return peerListener{p.peers, p} }

// Clients returns a listener for Kafka clients. While none is open, a client port closes their connections, and another
// port passes them to the peers.
func (p *Port) Clients() net.Listener {
	l := newListener(p.peers.open, p.socket.Addr())
	p.clients.Store(l)
	return l
}

func (p *Port) accept() {
	for {
		conn, err := p.socket.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil { // The transport logs it and pauses.
			p.peers.deliver(accepted{err: err})
			continue
		}
		select {
		case p.undecided <- struct{}{}:
			p.running.Go(func() {
				defer func() { <-p.undecided }()
				p.route(conn, p.peek(conn, true))
			})
		default:
			p.route(conn, p.peek(conn, false))
		}
	}
}

func (p *Port) route(conn net.Conn, k kind) {
	isPeer := k == peer || k == olderPeer && p.o.OlderPeers() || k == undecided && !p.o.ClientPort
	if clients := p.clients.Load(); !isPeer && clients != nil && clients.deliver(accepted{conn: conn}) {
		return
	}
	if (isPeer || !p.o.ClientPort) && p.peers.deliver(accepted{conn: conn}) {
		return
	}
	_ = conn.Close()
}

// peek classifies a connection without consuming its bytes.
func (p *Port) peek(conn net.Conn, wait bool) kind {
	socket, ok := conn.(syscall.Conn)
	if !ok {
		return undecided
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return undecided
	}
	// A failed deadline or read means that the connection is closed, which its next owner finds too.
	_ = conn.SetReadDeadline(time.Now().Add(peekTimeout))
	defer func() { _ = conn.SetReadDeadline(time.Time{}) }()
	defer context.AfterFunc(p.peers.open, func() { _ = conn.Close() })()
	result, first := undecided, make([]byte, maxPeek)
	_ = raw.Read(func(fd uintptr) (done bool) {
		n, _, err := unix.Recvfrom(int(fd), first, unix.MSG_PEEK)
		if err != nil {
			return !wait || !errors.Is(err, unix.EAGAIN)
		}
		if result = classify(first[:n]); result == undecided && n == maxPeek {
			result = client
		}
		return !wait || n == 0 || result != undecided
	})
	return result
}

type accepted struct {
	conn net.Conn
	err  error
}

// listener is one side of a Port.
type listener struct {
	addr   net.Addr
	queue  chan accepted
	open   context.Context
	cancel context.CancelFunc
}

func newListener(parent context.Context, addr net.Addr) *listener {
	l := &listener{addr: addr, queue: make(chan accepted)}
	l.open, l.cancel = context.WithCancel(parent)
	return l
}

// deliver waits for Accept. It returns false if the listener is closed.
func (l *listener) deliver(a accepted) bool {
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
