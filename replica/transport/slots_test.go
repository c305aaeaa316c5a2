package transport

import (
	"bytes"
	"context"
	"io"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
)

// Requests that each take a round trip wait for a slot, and are not rejected.
func TestDistantRequestsWaitForSlots(t *testing.T) {
	const roundTrip = 150 * time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		distant := &recorder{
			call: func(context.Context, kafkaproto.NodeID, uint16, []byte) ([]byte, error) {
				time.Sleep(roundTrip)
				return nil, nil
			},
			stream: func(context.Context, kafkaproto.NodeID, uint16, []byte) (io.ReadCloser, error) {
				time.Sleep(roundTrip)
				return io.NopCloser(bytes.NewReader([]byte("found"))), nil
			},
		}
		one, _, stop := pipes(t, &recorder{}, distant, nil)
		defer stop()
		one.SetRoundTrip(2, roundTrip)

		call := func() error {
			_, err := one.Call(t.Context(), 2, 1, nil)
			return err
		}
		read := func() error {
			s, err := one.OpenStream(t.Context(), 2, 1, nil)
			if err != nil {
				return err
			}
			defer s.Close()
			_, err = io.ReadAll(s)
			return err
		}

		var all sync.WaitGroup
		start := func(n int, request func() error) {
			for range n {
				all.Go(func() {
					if err := request(); err != nil {
						t.Error(err)
					}
				})
			}
		}
		start(10*callsMax, call)
		start(10*streamsMax, read)
		all.Wait()

		for _, l := range one.peer(2).links {
			if n := len(l.slots); n != 0 {
				t.Errorf("%d slots of the %v connection are still taken", n, l.role)
			}
		}
	})
}
