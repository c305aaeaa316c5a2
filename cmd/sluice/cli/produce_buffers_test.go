package cli

import (
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/ops/records"
)

func TestReadAheadIsBoundedInBytes(t *testing.T) {
	const lines = 100
	for _, size := range []int{1 << 20, maxReadAheadBytes + 1} {
		synctest.Test(t, func(t *testing.T) {
			record := &kgo.Record{Headers: []kgo.RecordHeader{{Value: make([]byte, size)}}}
			var read atomic.Int64
			rounds := roundReader{maxBytes: 3 << 20, linger: time.Second, input: readAhead(t.Context(), func() (lineRecord, error) {
				if read.Load() == lines {
					return lineRecord{}, io.EOF
				}
				return lineRecord{record, read.Add(1)}, nil
			})}

			var sent int64
			for err := error(nil); err == nil; {
				var round []*delivery
				round, err = rounds.next(t.Context())
				sent += int64(len(round))
				synctest.Wait()

				// One record waits for the next round, and one for space in the queue.
				if ahead, most := read.Load()-sent, int64(max(maxReadAheadBytes/size, 1)+2); ahead > most {
					t.Fatalf("%d records of %d bytes are read ahead, want at most %d", ahead, size, most)
				}
			}
			if sent != lines {
				t.Errorf("%d of %d records of %d bytes have passed", sent, lines, size)
			}
		})
	}
}

// The client here neither sends nor fails a record, as when a broker has vanished during a request.
func TestProduceStopsAtAFullBuffer(t *testing.T) {
	for _, size := range []int{1 << 20, maxUnackedBytes + 1} {
		stuck, err := kgo.NewClient(kgo.Dialer(func(context.Context, string, string) (net.Conn, error) {
			<-t.Context().Done()
			return nil, io.EOF
		}))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(stuck.Close)

		p := &producing{
			e: &env{ctx: t.Context()}, failed: make(chan struct{}), unbatched: newUnbatched(), rejections: new(records.Rejections),
			unacked: newByteBudget(maxUnackedBytes),
		}
		p.e.timeout = 10 * time.Millisecond
		value, left := make([]byte, size), 1000
		err = p.run(&client{Client: stuck}, func() (*kgo.Record, error) {
			left--
			if left < 0 {
				return nil, io.EOF
			}
			return &kgo.Record{Topic: "orders", Value: value}, nil
		})

		if got, want := stuck.BufferedProduceRecords(), max(maxUnackedBytes/(size+recordOverhead), 1); got != int64(want) {
			t.Errorf("the client holds %d records of %d bytes, want %d", got, size, want)
		}
		if err != nil || p.mu.err == nil || codeOf(p.mu.err) != exitUnreachable {
			t.Errorf("the errors are %v and %v, want a timeout", err, p.mu.err)
		}
	}
}

func TestProduceSendsMoreThanItsBuffer(t *testing.T) {
	f := start(t)
	f.ok("", "topic", "create", "orders")
	line := strings.Repeat("x", 900_000) + "\n"
	lines := maxUnackedBytes/len(line) + 2

	r := f.run(strings.Repeat(line, lines), words("produce orders -z snappy --timeout 1m")...)
	if r.code != 0 || !strings.Contains(r.errOut, fmt.Sprintf("sent %d records", lines)) {
		t.Errorf("exit code %d: %s", r.code, r.errOut)
	}
}
