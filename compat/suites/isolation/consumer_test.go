//go:build synctests

package isolation

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// TestRunningConsumerIsDismissed plays KafkaJS, whose consumer waits for five minutes after a response without a leader.
func TestRunningConsumerIsDismissed(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := start(t, 3)
		create(s, "t", []int32{3, 2, 1})
		create(s, "local", []int32{3})
		create(s, "elsewhere", []int32{1})
		checkFetch(s, "a healthy broker", dial(s, 3), "elsewhere", kerr.NotLeaderForPartition.Code)

		bubble.Cut(s.Brokers[2], s.Brokers...)
		time.Sleep(5 * time.Second)

		if _, err := dial(s, 3).request(fetchRequest("t", 0)); err == nil {
			t.Error("the fetch of KafkaJS got a response")
		}
		checkFetch(s, "a partition that continues", dial(s, 3), "local", 0)
		checkFetch(s, "another client", after(s, &kmsg.ApiVersionsRequest{}), "t", kerr.NotLeaderForPartition.Code)

		for _, req := range []kmsg.Request{
			&kmsg.FindCoordinatorRequest{Version: 2, CoordinatorKey: "g"},
			&kmsg.HeartbeatRequest{Version: 3, Group: "g"},
			&kmsg.OffsetCommitRequest{Version: 5, Group: "g"},
		} {
			if _, err := after(s, req).request(metadata(6, "t")); err == nil {
				t.Errorf("a member got metadata after %s", kmsg.NameForKey(req.Key()))
			}

			// A client that has just started may know no other broker.
			if _, err := after(s, &kmsg.ApiVersionsRequest{}, req).request(metadata(6, "t")); err != nil {
				t.Errorf("a new client got no metadata after %s: %v", kmsg.NameForKey(req.Key()), err)
			}
		}
	})
}

// after returns a new connection to broker 3 that has carried some requests.
func after(s *site.Site, requests ...kmsg.Request) wire {
	conn := dial(s, 3)
	for _, req := range requests {
		conn.must(s, req)
	}
	return conn
}

func checkFetch(s *site.Site, name string, conn wire, topic string, want int16) {
	s.T.Helper()
	if got := conn.fetch(s, topic, 0).ErrorCode; got != want {
		s.T.Errorf("%s: the error code is %d, want %d", name, got, want)
	}
}
