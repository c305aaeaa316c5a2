//go:build synctests

package isolation

import (
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/kafkaproto/network/memnet"
)

// kafka-go drops its member id if its join is rejected, and then waits for its own old session.
func TestGuessedCoordinatorTakesOver(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := start(t, 3)
		coordinator := func(at int) int32 {
			return dial(s, at).must(s, &kmsg.FindCoordinatorRequest{CoordinatorKey: "g"}).(*kmsg.FindCoordinatorResponse).NodeID
		}
		join := func(at int, version int16) error {
			req := &kmsg.JoinGroupRequest{
				Version: version, Group: "g", SessionTimeoutMillis: 30_000, RebalanceTimeoutMillis: 30_000,
				ProtocolType: "test", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range"}},
			}
			return kerr.ErrorForCode(dial(s, at).must(s, req).(*kmsg.JoinGroupResponse).ErrorCode)
		}
		checkRejected := func(what string, at int, version int16) {
			if err := join(at, version); !errors.Is(err, kerr.NotCoordinator) {
				t.Errorf("%s: got %v, want NOT_COORDINATOR", what, err)
			}
		}

		coordinator(1)
		create(s, "t", []int32{1})
		s.Sluice("partition move __consumer_offsets/0 --to 3,2,1 --wait")
		s.Sluice("partition leader __consumer_offsets/0 3")
		time.Sleep(time.Second)

		conn := dial(s, 3)
		healSecond := bubble.Cut(s.Brokers[2], s.Brokers[1]) // The presumed successor misses a commit, and so loses the election.
		conn.must(s, &kmsg.OffsetCommitRequest{Version: 5, Group: "other", Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{{
			Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{}},
		}}})
		healFirst := bubble.Cut(s.Brokers[2], s.Brokers[0])
		time.Sleep(5 * time.Second)
		if winner := coordinator(1); winner != 1 {
			t.Fatalf("broker %d has won the election, want 1", winner)
		}
		checkRejected("a version that gets no guess", 2, 6)

		if guess := coordinator(3); guess != 2 {
			t.Fatalf("the guess is broker %d, want 2", guess)
		}
		s.Must(join(2, 1))
		checkRejected("the replica that is not guessed", 1, 1)

		healFirst()
		healSecond()
		s.Healthy()
		checkRejected("the first replica of a healthy partition", 3, 1)
	})
}

// A client notices a kill before the brokers have confirmed it by a refused connection.
func TestMetadataWaitsForABrokenLink(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const oneWay = 30 * time.Millisecond

		s := start(t, 3)
		create(s, "t", []int32{1, 2, 3})
		bubble.SetDistances(bubble.Distances{Brokers: 2 * oneWay})
		conn := dial(s, 3)
		time.Sleep(5 * time.Second)

		// The request and the refusal each take memnet.Latency, so it arrives between the break and the refusal.
		began := time.Now().Add(oneWay - memnet.Latency/2)
		s.Brokers[0].Kill()
		time.Sleep(time.Until(began))

		got := leaders(conn.must(s, metadata(12, "t")), "t")
		if took := time.Since(began); got == "[1]" || took > 200*time.Millisecond {
			t.Errorf("got the leader %s after %v, want another than the killed one within 200 ms", got, took)
		}
	})
}
