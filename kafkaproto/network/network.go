package network

import (
	"context"
	"errors"
	"net"
	"os"

	"github.com/sluicelog/sluice/kafkaproto/clock"
)

// Network opens stream connections. Their addresses are of type *net.TCPAddr, and their errors those of package net.
type Network interface {
	// Listen binds host:port. It calls the Control function of config.
	Listen(config net.ListenConfig, address string) (net.Listener, error)
	// Dial connects to host:port. It obeys the Timeout, LocalAddr and Control of dialer.
	Dial(ctx context.Context, dialer net.Dialer, address string) (net.Conn, error)
}

// Listen binds a TCP address on n. It turns off Multipath TCP, Go's default, whose sockets reject the options that bound a
// receive buffer. Such a client falls back to TCP.
func Listen(n Network, config net.ListenConfig, address string) (net.Listener, error) {
	config.SetMultipathTCP(false)
	if n == nil {
		return config.Listen(context.Background(), "tcp", address)
	}
	return n.Listen(config, address)
}

// Dial connects to a TCP address on n. The Timeout of dialer excludes the lookup of the name, as in WithTimeout.
func Dial(ctx context.Context, n Network, dialer net.Dialer, address string) (net.Conn, error) {
	if n != nil {
		return n.Dial(ctx, dialer, address)
	}
	if dialer.Timeout > 0 {
		limited, t := startTimeout(ctx, clock.System, dialer.Timeout)
		defer t.stop()
		ctx = dialContext{Context: limited, timeout: t}
		dialer.Timeout = 0
	}

	conn, err := dialer.DialContext(ctx, "tcp", address)
	failed, ok := errors.AsType[*net.OpError](err)
	if !ok || !errors.Is(err, context.Canceled) {
		return conn, err
	}

	// Package net reports the end of WithTimeout as a cancellation, which callers do not retry.
	cause := context.Cause(ctx)
	if lookup, ok := errors.AsType[*net.DNSError](cause); ok {
		failed.Err = lookup
	} else if errors.Is(cause, context.DeadlineExceeded) {
		failed.Err = os.ErrDeadlineExceeded
	}
	return nil, failed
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
