package spare

import (
	"context"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// lifetime covers the start of a command. An older spare could have outlived its broker, and would only occupy a connection slot.
	lifetime = 5 * time.Second
	// perAddress is the number of connections that a command opens to one broker while a replacement is on its way.
	perAddress = 2
	// maxAddresses keeps a command from connecting to every broker of a large cluster, of which it may need only one.
	maxAddresses = 6
	// patience is the number of round trips after which Take gives up on a spare: for TCP, TLS and two versions of ApiVersions.
	patience = 5
)

// Open opens a connection, with TLS if that is used.
type Open func(ctx context.Context, addr string) (net.Conn, error)

// Pool holds the spares of one command. A nil Pool has none.
type Pool struct {
	open      Open
	client    Client
	roundTrip time.Duration

	ctx        context.Context // ends with the lifetime
	cancel     context.CancelFunc
	tasks      sync.WaitGroup
	discovered chan struct{} // closed once brokers is set
	brokers    map[string]identity

	mu     sync.Mutex
	spares map[string][]*spare
}

type spare struct {
	cancel context.CancelFunc
	taken  chan struct{}
	result chan net.Conn // closed if the spare has failed or expired
}

// NewPool returns an empty pool, which the caller must close.
func NewPool(open Open, client Client, roundTrip time.Duration) *Pool {
	p := &Pool{open: open, client: client, roundTrip: roundTrip, discovered: make(chan struct{}), spares: make(map[string][]*spare)}
	p.ctx, p.cancel = context.WithTimeout(context.Background(), lifetime)
	return p
}

// Keep adds a connection on which nothing has been sent.
func (p *Pool) Keep(addr string, conn net.Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.startLocked(addr, func(context.Context, string) (net.Conn, error) { return conn, nil })
}

// prepare opens spares for addresses, unless there are too many.
func (p *Pool) prepare(addrs []string) {
	if len(addrs) > maxAddresses {
		return
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	for _, addr := range addrs {
		for range perAddress - len(p.spares[addr]) {
			p.startLocked(addr, p.open)
		}
	}
}

// Discover asks a seed for the brokers in the background, and prepares their connections. It must be called at most once.
func (p *Pool) Discover(seed kmsg.Requestor) {
	p.tasks.Go(func() {
		req := kmsg.NewPtrMetadataRequest()
		req.Topics = []kmsg.MetadataRequestTopic{} // nil would mean all
		resp, err := req.RequestWith(p.ctx, seed)
		if err != nil || resp.ClusterID == nil {
			return
		}

		var addrs []string
		p.brokers = make(map[string]identity)
		for _, b := range resp.Brokers {
			addr := net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
			if slices.Contains(addrs, addr) { // A spare could reach either broker, so the client must check each connection itself.
				return
			}
			addrs = append(addrs, addr)
			p.brokers[addr] = identity{cluster: resp.ClusterID, node: b.NodeID}
		}

		close(p.discovered)
		p.prepare(addrs)
	})
}

// Take returns a spare and starts its replacement, or returns nil. It waits for a spare that is about to be ready.
func (p *Pool) Take(ctx context.Context, addr string) net.Conn {
	s := p.pop(addr)
	if s == nil {
		return nil
	}
	defer s.cancel()
	close(s.taken)

	ctx, cancel := context.WithTimeout(ctx, patience*p.roundTrip)
	defer cancel()
	select {
	case conn := <-s.result:
		return conn
	case <-ctx.Done():
		return nil
	}
}

func (p *Pool) pop(addr string) *spare {
	if p == nil {
		return nil
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.spares[addr]) == 0 {
		return nil
	}
	s := p.spares[addr][0]
	p.spares[addr] = p.spares[addr][1:]

	// Until a broker has responded, franz-go does not retry a connection that was closed at a limit.
	select {
	case <-p.discovered:
		if _, known := p.brokers[addr]; known {
			p.startLocked(addr, p.open)
		}
	default:
	}
	return s
}

func (p *Pool) startLocked(addr string, open Open) {
	if p.ctx.Err() != nil {
		return
	}

	ctx, cancel := context.WithCancel(p.ctx)
	s := &spare{cancel: cancel, taken: make(chan struct{}), result: make(chan net.Conn)}
	p.spares[addr] = append(p.spares[addr], s)
	p.tasks.Go(func() {
		defer close(s.result)
		if !p.offer(ctx, addr, s, open) {
			p.forget(addr)
		}
	})
}

// forget gives up on an address, so that a broker that is down or rejects connections gets no further spares.
func (p *Pool) forget(addr string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, s := range p.spares[addr] {
		s.cancel()
	}
	delete(p.spares, addr)
}

// offer reports whether Take has received the connection.
func (p *Pool) offer(ctx context.Context, addr string, s *spare, open Open) bool {
	conn, err := open(ctx, addr)
	if err != nil {
		return false
	}

	// ApiVersions names the expected broker, so it must wait for the discovery. Until then, the client sends its own.
	ready := conn
	select {
	case <-p.discovered:
		ready, err = greet(ctx, conn, p.client, p.brokers[addr])
	case <-s.taken:
	case <-ctx.Done():
	}

	if err == nil {
		select {
		case s.result <- ready:
			return true
		case <-ctx.Done():
		}
	}
	_ = conn.Close() // Nothing is lost with it.
	return false
}

// Close closes the spares that have not been taken.
func (p *Pool) Close() {
	if p == nil {
		return
	}

	p.mu.Lock() // No spare starts after this.
	p.cancel()
	p.mu.Unlock()
	p.tasks.Wait()
}
