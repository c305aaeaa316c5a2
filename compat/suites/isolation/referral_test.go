//go:build synctests

package isolation

import (
	"net/http"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// TestIsolatedBrokerRefers plays the clients that keep asking one broker.
func TestIsolatedBrokerRefers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := start(t, 3)
		create(s, "t", []int32{3, 2, 1}, []int32{1, 2, 3})
		register(s, 1, "before")
		old := dial(s, 3)
		old.must(s, &kmsg.FindCoordinatorRequest{CoordinatorKey: "g"})
		s.Healthy()
		s.Sluice("partition move __consumer_offsets/0 --to 3,2,1 --wait")
		s.Sluice("partition leader __consumer_offsets/0 3")
		time.Sleep(time.Second)

		heal := bubble.Cut(s.Brokers[2], s.Brokers...)
		time.Sleep(1300 * time.Millisecond) // Broker 3 misses its peers, but has not stepped down yet.
		checkCoordinator(s)
		if _, err := old.request(metadata(8)); err == nil {
			t.Error("a connection from before the fault got outdated metadata")
		}
		checkMetadata(s)
		checkProduce(s)
		checkHTTP(s)

		heal()
		s.Healthy()
		checkStays(s, 3, 3*time.Second)
	})
}

func checkMetadata(s *site.Site) {
	for _, c := range []struct {
		req  *kmsg.MetadataRequest
		want string
	}{
		{req: metadata(8), want: "[2 1]"},
		{req: metadata(6, "t"), want: "[-1 -1]"},
		{req: metadata(10, "t"), want: "[-1 -1]"},
		{req: metadata(12, "new"), want: "[]"},
	} {
		conn := dial(s, 3)
		resp := conn.must(s, c.req).(*kmsg.MetadataResponse)
		if got := leaders(resp, "t"); got != c.want || len(resp.Brokers) != 3 {
			s.T.Errorf("version %d: leaders %s and %d brokers, want %s and 3", c.req.Version, got, len(resp.Brokers), c.want)
		}

		began := time.Now()
		var err error
		for err == nil && time.Since(began) < 3*time.Second {
			time.Sleep(100 * time.Millisecond)
			_, err = conn.request(c.req)
		}
		if stayed := time.Since(began); err == nil || stayed < 900*time.Millisecond {
			s.T.Errorf("version %d: error %v after %v, want the connection to end after a second", c.req.Version, err, stayed)
		}
	}
}

// checkCoordinator requires guesses of both other replicas, in the order in which they campaign. Either can have won.
func checkCoordinator(s *site.Site) {
	find := func(at int) int32 {
		return dial(s, at).must(s, &kmsg.FindCoordinatorRequest{CoordinatorKey: "g"}).(*kmsg.FindCoordinatorResponse).NodeID
	}

	for i, want := range []int32{2, 2, 1} {
		if got := find(3); got != want {
			s.T.Errorf("guess %d is broker %d, want %d", i+1, got, want)
		}
		time.Sleep(5 * time.Second)
	}
}

// checkProduce requires that ten attempts outlast two Metadata requests that are 6 s apart.
func checkProduce(s *site.Site) {
	conn := dial(s, 3)
	req := &kmsg.ProduceRequest{Version: 8, Acks: -1, TimeoutMillis: 10_000, Topics: []kmsg.ProduceRequestTopic{{
		Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{}},
	}}}

	began := time.Now()
	for range 10 {
		code := conn.must(s, req).(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode
		if code != kerr.NotLeaderForPartition.Code {
			s.T.Fatalf("Produce: %v", kerr.ErrorForCode(code))
		}
	}
	if took := time.Since(began); took < 12*time.Second {
		s.T.Errorf("a producer used ten attempts in %v", took)
	}

	req.Version = 10
	if hint := conn.must(s, req).(*kmsg.ProduceResponse).Topics[0].Partitions[0].CurrentLeader; hint.LeaderEpoch > 0 {
		s.T.Errorf("version 10 got the guess %+v, which its clients cannot revise", hint)
	}

	req.Version = 12
	if hint := conn.must(s, req).(*kmsg.ProduceResponse).Topics[0].Partitions[0].CurrentLeader; hint.LeaderID != 2 {
		s.T.Errorf("the former leader names %+v as its successor, want broker 2", hint)
	}
}

func checkHTTP(s *site.Site) {
	b := s.Brokers[2]
	s.Responds(b.HTTP(), "/readyz", http.StatusServiceUnavailable, "no active controller")
	register(s, 1, "after")

	for subject, want := range map[string]int{"before": http.StatusOK, "after": http.StatusInternalServerError} {
		began := time.Now()
		status, text, err := site.Request(http.MethodGet, registryOf(b)+"/subjects/"+subject+"/versions/1", "")
		if took := time.Since(began); status != want || took > 8*time.Second {
			s.T.Errorf("subject %q: status %d after %v, want %d: %s %v", subject, status, took, want, text, err)
		}
	}
}

func TestElectionAtADistanceRefersNobody(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := start(t, 3)
		create(s, "t", []int32{1, 2, 3})
		bubble.SetDistances(bubble.Distances{Brokers: 150 * time.Millisecond})
		checkStays(s, 3, 20*time.Second)

		bubble.Cut(s.Brokers[0], s.Brokers...)
		checkStays(s, 3, 6*time.Second)
	})
}
