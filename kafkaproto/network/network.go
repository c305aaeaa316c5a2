package network

import (
	"context"
	"net"
)

// Network opens stream connections. Their addresses are of type *net.TCPAddr, and their errors those of package net.
type Network interface {
	// Listen binds host:port. It calls the Control function of config.
	Listen(config net.ListenConfig, address string) (net.Listener, error)
	// Dial connects to host:port. It obeys the Timeout, LocalAddr and Control of dialer.
	Dial(ctx context.Context, dialer net.Dialer, address string) (net.Conn, error)
}

// Listen binds a TCP address on n.
func Listen(n Network, config net.ListenConfig, address string) (net.Listener, error) {
	if n == nil {
		return config.Listen(context.Background(), "tcp", address)
	}
	return n.Listen(config, address)
}

// Dial connects to a TCP address on n.
func Dial(ctx context.Context, n Network, dialer net.Dialer, address string) (net.Conn, error) {
	if n == nil {
		return dialer.DialContext(ctx, "tcp", address)
	}
	return n.Dial(ctx, dialer, address)
}

// ForHTTP returns the DialContext of an http.Transport. It is nil for the kernel, which keeps the transport's defaults.
func ForHTTP(n Network) func(ctx context.Context, network, address string) (net.Conn, error) {
	if n == nil {
		return nil
	}
	return func(ctx context.Context, _, address string) (net.Conn, error) {
		return n.Dial(ctx, net.Dialer{}, address)
	}
}
