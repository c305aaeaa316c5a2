package quorum

import (
	"context"
	"log/slog"
	"net"
	"net/http/httptrace"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/network"
	"github.com/sluicelog/sluice/kafkaproto/network/memnet"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/replica/transport"
)

// slowNames is a network whose lookups take 5 s, which it reports as package net does. It then refuses the connection.
type slowNames struct {
	network.Network
	resolved bool
}

func (n *slowNames) Dial(ctx context.Context, _ net.Dialer, _ string) (net.Conn, error) {
	if trace := httptrace.ContextClientTrace(ctx); trace != nil {
		trace.DNSStart(httptrace.DNSStartInfo{Host: "seed"})
		defer trace.DNSDone(httptrace.DNSDoneInfo{})
	}
	n.resolved = task.Sleep(ctx, clock.System, 5*time.Second) == nil
	return nil, net.ErrClosed
}

func TestFoundingWaitsForSlowLookup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		names := &slowNames{Network: memnet.New().Host("a")}
		tcp, err := transport.NewTCP(transport.Options{
			Node: transport.NoNode, Incarnation: 1, Listen: "127.0.0.1:0", Network: names, Logger: slog.New(slog.DiscardHandler),
		})
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = tcp.Close() }()

		f := &Founding{o: FoundOptions{Transport: tcp, Clock: clock.System}}
		f.ask(t.Context(), []string{"seed:9093"})
		if !names.resolved {
			t.Errorf("the lookup was abandoned: %v", f.stall.failures)
		}
	})
}
