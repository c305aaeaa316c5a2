package network

import (
	"context"
	"errors"
	"net"
	"net/http/httptrace"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/clock"
)

// dialAfter connects to a listener by name with the real resolver, and lets the lookup take a time.
func dialAfter(ctx context.Context, t *testing.T, c *clock.Manual, lookup, timeout time.Duration) error {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = listener.Close() }()

	// The hooks of the innermost context run first.
	slow := &httptrace.ClientTrace{DNSDone: func(httptrace.DNSDoneInfo) { c.Advance(lookup) }}
	address := strings.Replace(listener.Addr().String(), "127.0.0.1", "localhost", 1)
	conn, err := Dial(httptrace.WithClientTrace(ctx, slow), nil, net.Dialer{Timeout: timeout}, address)
	if err != nil {
		return err
	}
	return conn.Close()
}

func TestTimeoutExcludesLookups(t *testing.T) {
	c := clock.NewManual(time.Unix(0, 0))
	outer, cancelOuter := WithTimeout(t.Context(), c, 3*time.Second)
	defer cancelOuter()
	c.Advance(time.Second)
	inner, cancelInner := WithTimeout(outer, c, 3*time.Second)
	defer cancelInner()

	if err := dialAfter(inner, t, c, 20*time.Second, time.Minute); err != nil {
		t.Fatal(err)
	}
	c.Advance(2*time.Second - 1)
	if inner.Err() != nil {
		t.Fatal("the lookup has used up the timeout")
	}
	c.Advance(1)
	if cause := context.Cause(inner); !errors.Is(cause, context.DeadlineExceeded) {
		t.Fatalf("after the timeout, the cause is %v", cause)
	}
}

func TestLookupsShareALimit(t *testing.T) {
	c := clock.NewManual(time.Unix(0, 0))
	ctx, cancel := WithTimeout(t.Context(), c, time.Hour)
	defer cancel()

	if err := dialAfter(ctx, t, c, lookupTimeout/2, 0); err != nil {
		t.Fatal(err)
	}
	err := dialAfter(ctx, t, c, lookupTimeout/2, 0)
	if err == nil || !strings.Contains(err.Error(), "lookup localhost: no response from the name servers") {
		t.Fatalf("the second dial returned %v", err)
	}
}

// net.Dialer reads the deadline twice before the lookup. If the second is later, it limits the lookup by the first.
func TestDialTimeoutSetsNoDeadlineForTheLookup(t *testing.T) {
	ctx, limit := startTimeout(t.Context(), clock.System, time.Hour)
	defer limit.stop()
	dialing := dialContext{Context: ctx, timeout: limit}

	first, _ := dialing.Deadline()
	for range 1000 {
		if again, _ := dialing.Deadline(); !again.Equal(first) {
			t.Fatalf("the deadline has moved by %v without a lookup", again.Sub(first))
		}
	}
}
