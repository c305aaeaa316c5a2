package operations

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

func postRecord(b *cluster.Broker, topic, value string) int {
	url := b.HTTP() + "/api/v1/topics/" + topic + "/records"
	body := fmt.Sprintf(`{"idempotent": false, "records": [{"value": %q}]}`, value) // Older callers send the field, which is ignored.
	status, _, _ := site.Request(http.MethodPost, url, body)                        // The status is then 0.
	return status
}

func TestHTTPWriteIsStoredOnceThroughFailover(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 3)
		s.Sluice("topic create orders -p 1 -r 3")
		s.Healthy()

		for round := range 2 {
			leader := s.Leader("orders")
			gateway := s.Brokers[(slices.Index(s.Brokers, leader)+1)%3]
			var writers sync.WaitGroup
			var stop atomic.Bool
			sent := make([][]string, 16)
			for w := range sent {
				writers.Go(func() {
					time.Sleep(time.Duration(w) * 3 * time.Millisecond) // Some request is then between its commit and its response.
					for n := 0; !stop.Load(); n++ {
						value := fmt.Sprintf("%d-%d-%d", round, w, n)
						if status := postRecord(gateway, "orders", value); status != http.StatusCreated {
							t.Errorf("record %s: status %d", value, status)
							return
						}
						sent[w] = append(sent[w], value)
					}
				})
			}

			time.Sleep(300 * time.Millisecond)
			leader.Kill()
			stop.Store(true)
			writers.Wait()
			leader.Restart()
			s.Healthy()

			copies := make(map[string]int)
			for _, value := range strings.Fields(s.Sluice("consume orders -e")) {
				copies[value]++
			}
			for _, value := range slices.Concat(sent...) {
				if copies[value] != 1 {
					t.Errorf("record %s got status 201, and is stored %d times", value, copies[value])
				}
			}
		}
	})
}

func TestHTTPWritesReuseProducers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 3, "sluice.partition.max.producers=2")
		s.Sluice("topic create orders -p 1 -r 3 -c order.strict=true")
		s.Sluice("topic create keyed -p 1 -c cleanup.policy=compact")

		for n := range 20 {
			if status := postRecord(s.Brokers[n%2], "orders", fmt.Sprint(n+1)); status != http.StatusCreated {
				t.Fatalf("record %d: status %d", n+1, status)
			}
			if status := postRecord(s.Brokers[n%2], "keyed", "without a key"); status != http.StatusBadRequest {
				t.Fatalf("an invalid record: status %d", status)
			}
		}
		if status := postRecord(s.Brokers[2], "orders", "21"); status != http.StatusForbidden {
			t.Errorf("a third producer: status %d", status)
		}
		s.Holds("orders", 1, 21)
	})
}
