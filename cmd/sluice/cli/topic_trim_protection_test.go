package cli

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"net"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/offsets"
	"github.com/sluicelog/sluice/cmd/sluice/ops/topics"
)

// failingSettingsConn puts an error code into the first DescribeConfigs response for the topic orders.
type failingSettingsConn struct {
	net.Conn
	code      int16
	responses *atomic.Int32
}

func (c failingSettingsConn) Read(b []byte) (int, error) {
	const resource = "\x00\x00\x01\x02\x07orders" // error code, empty message, type and name

	n, err := c.Conn.Read(b)
	if at := bytes.Index(b[:n], []byte(resource)); at >= 0 && c.responses.Add(1) == 1 {
		binary.BigEndian.PutUint16(b[at:], uint16(c.code))
	}
	return n, err
}

func TestTrimNeedsTheSettingsUnlessTheyAreDenied(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := start(t)
		f.ok("", "topic", "create", "orders")

		for failure, want := range map[*kerr.Error]struct {
			err       error
			responses int32
		}{
			kerr.UnknownServerError:       {err: kerr.UnknownServerError, responses: 1},
			kerr.UnknownTopicOrPartition:  {responses: 2},
			kerr.RequestTimedOut:          {responses: 2},
			kerr.TopicAuthorizationFailed: {responses: 1},
		} {
			var responses atomic.Int32
			dial := func(ctx context.Context, network, host string) (net.Conn, error) {
				conn, err := dialTCP(ctx, network, host)
				return failingSettingsConn{Conn: conn, code: failure.Code, responses: &responses}, err
			}
			c, err := ops.Open(kgo.SeedBrokers(f.addr), kgo.Dialer(dial))
			if err != nil {
				t.Fatal(err)
			}

			_, err = topics.PlanTrim(t.Context(), c, "orders", nil, offsets.Position{Whence: offsets.FromEnd})
			c.Close()
			if !errors.Is(err, want.err) || responses.Load() != want.responses {
				t.Errorf("%s: got %v after %d responses", failure.Message, err, responses.Load())
			}
		}
	})
}
