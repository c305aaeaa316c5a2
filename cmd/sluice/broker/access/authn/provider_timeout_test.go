package authn

import (
	"context"
	"errors"
	"net"
	"net/http/httptrace"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/network"
)

// silentProvider is found after a slow lookup, which it reports as package net does, and then never responds.
type silentProvider struct {
	network.Network
	lookup time.Duration
}

func (p silentProvider) Dial(ctx context.Context, _ net.Dialer, _ string) (net.Conn, error) {
	if trace := httptrace.ContextClientTrace(ctx); trace != nil {
		trace.DNSStart(httptrace.DNSStartInfo{})
		defer trace.DNSDone(httptrace.DNSDoneInfo{})
	}
	time.Sleep(p.lookup)
	conn, _ := net.Pipe()
	return conn, nil
}

func TestProviderTimeoutExcludesLookup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		provider := silentProvider{lookup: 2 * providerTimeout}
		client, err := ProviderClient(provider, nil)
		if err != nil {
			t.Fatal(err)
		}

		began := time.Now()
		_, err = client.Get("http://localhost/keys")
		if took := time.Since(began); !errors.Is(err, context.DeadlineExceeded) || took != provider.lookup+providerTimeout {
			t.Errorf("the request ended after %v with %v", took, err)
		}
	})
}
