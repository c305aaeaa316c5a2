//go:build synctests

package isolation

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

// The Metadata versions of librdkafka 2.0, 2.1, 2.3 and 2.10.
var librdkafkaVersions = []int16{4, 9, 12, 13}

// kcat exits when its last connection is closed, and release 0.8 let it wait for a leader.
func TestSurvivorKeepsAWaitingConsumer(t *testing.T) {
	for _, fault := range []string{"killed", "vanished"} {
		t.Run(fault, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s := start(t, 3)
				create(s, "t", []int32{1, 2, 3})
				conns := make(map[int16]wire)
				for _, version := range librdkafkaVersions {
					conns[version] = dial(s, 3)
					conns[version].must(s, metadata(version, "t"))
				}

				for _, b := range s.Brokers[:2] {
					if fault == "killed" {
						b.Kill()
					} else {
						bubble.Vanish(b)
					}
				}
				time.Sleep(2 * time.Second)

				for version, conn := range conns {
					if fault == "vanished" && version > 4 { // The client has not given up the silent brokers yet.
						if _, err := conn.request(metadata(version, "t")); err == nil {
							t.Errorf("version %d: a connection from before the fault stays open", version)
						}
						conn = dial(s, 3)
					}
					for range 20 {
						conn.must(s, metadata(version, "t"))
						time.Sleep(time.Second)
					}
				}
			})
		})
	}
}

func TestOnlyAnInsistingClientGetsAGuess(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := start(t, 3)
		create(s, "t", []int32{3, 2, 1})
		bubble.Cut(s.Brokers[2], s.Brokers...)
		time.Sleep(5 * time.Second)

		ask := func(version int16, interval time.Duration) (got string) {
			conn := dial(s, 3)
			for range 7 {
				resp := conn.must(s, metadata(version, "t"))
				got += leaders(resp, "t")
				if resp.(*kmsg.MetadataResponse).ThrottleMillis > 0 {
					got += " throttled "
				}
				time.Sleep(interval)
			}
			return got
		}

		for _, version := range librdkafkaVersions {
			if got, want := ask(version, time.Second), "[-1][-1][-1][-1][-1][2][-1]"; got != want {
				t.Errorf("version %d, a waiting client: got %s, want %s", version, got, want)
			}
			if got, want := ask(version, 4*time.Second), strings.Repeat("[-1]", 7); got != want {
				t.Errorf("version %d, a monitor: got %s, want %s", version, got, want)
			}
		}
	})
}
