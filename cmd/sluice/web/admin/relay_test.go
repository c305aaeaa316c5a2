package admin_test

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"sync"
)

// counts is the other side of the broker's numbers: what passed between it and the clients. A client's own hooks
// cannot count that, because the client abandons its background requests when it closes.
type counts struct {
	mu           sync.Mutex
	generation   int // of the clients that may connect
	opened       int
	requests     map[int16]int // by key
	requestBytes map[int16]int // with the size before each
	out, in      int
	relays       sync.WaitGroup
}

// dialer connects a client through a relay, until settle is called.
func (c *counts) dialer() func(context.Context, string, string) (net.Conn, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	generation := c.generation
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		c.mu.Lock()
		defer c.mu.Unlock()
		if generation != c.generation {
			return nil, net.ErrClosed
		}
		broker, err := new(net.Dialer).DialContext(context.WithoutCancel(ctx), network, address)
		if err != nil {
			return nil, err
		}
		c.opened++
		client, relay := net.Pipe()
		c.relays.Go(func() { c.relayRequests(relay, broker) })
		c.relays.Go(func() { c.relayResponses(broker, relay) })
		return client, nil
	}
}

// relayRequests forwards only complete requests, and leaves the connection open for their responses.
func (c *counts) relayRequests(client, broker net.Conn) {
	if tcp, ok := broker.(*net.TCPConn); ok {
		defer func() { _ = tcp.CloseWrite() }()
	}
	for {
		frame := make([]byte, 4)
		if _, err := io.ReadFull(client, frame); err != nil {
			return
		}
		frame = append(frame, make([]byte, binary.BigEndian.Uint32(frame))...)
		if _, err := io.ReadFull(client, frame[4:]); err != nil {
			return
		}
		if _, err := broker.Write(frame); err != nil {
			return
		}
		key := int16(binary.BigEndian.Uint16(frame[4:]))
		c.mu.Lock()
		if c.requests == nil {
			c.requests, c.requestBytes = make(map[int16]int), make(map[int16]int)
		}
		c.requests[key]++
		c.requestBytes[key] += len(frame)
		c.out += len(frame)
		c.mu.Unlock()
	}
}

// relayResponses reads until the broker closes the connection, also after the client has left.
func (c *counts) relayResponses(broker, client net.Conn) {
	defer func() { _, _ = broker.Close(), client.Close() }()
	for buf := make([]byte, 4096); ; {
		n, err := broker.Read(buf)
		if err != nil {
			return
		}
		c.mu.Lock()
		c.in += n
		c.mu.Unlock()
		_, _ = client.Write(buf[:n])
	}
}

// settle waits for the connections of all clients, which must have been closed, and returns the bytes to and from the broker.
func (c *counts) settle() (out, in int) {
	c.mu.Lock()
	c.generation++
	c.mu.Unlock()
	c.relays.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.out, c.in
}
