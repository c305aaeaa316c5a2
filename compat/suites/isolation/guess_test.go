//go:build synctests

package isolation

import (
	"io"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

// Java's share consumer never accepts a second leader for one epoch.
func TestShareConsumerGetsNoGuess(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := start(t, 3)
		create(s, "t", []int32{3, 2, 1})
		conn := dial(s, 3)
		topic := conn.must(s, metadata(12, "t")).(*kmsg.MetadataResponse).Topics[0].TopicID

		bubble.Cut(s.Brokers[2], s.Brokers...)
		time.Sleep(5 * time.Second)

		resp := conn.must(s, &kmsg.ShareFetchRequest{
			Version: 1, GroupID: new("g"), MemberID: new("AAAAAAAAAAAAAAAAAAAABw"), MaxBytes: 1 << 20, MaxRecords: 1,
			Topics: []kmsg.ShareFetchRequestTopic{{TopicID: topic, Partitions: []kmsg.ShareFetchRequestTopicPartition{{}}}},
		}).(*kmsg.ShareFetchResponse)
		s.Must(kerr.ErrorForCode(resp.ErrorCode))

		p := resp.Topics[0].Partitions[0]
		if p.ErrorCode != kerr.NotLeaderForPartition.Code || p.CurrentLeader.LeaderID != -1 {
			t.Errorf("error %d and leader %+v, want NOT_LEADER_OR_FOLLOWER and none", p.ErrorCode, p.CurrentLeader)
		}
	})
}

// The client asks a random broker for metadata, and few choose the isolated one repeatedly. So many commands run at once.
func TestProduceCommandOutlastsAWrongGuess(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := start(t, 3)
		create(s, "t", []int32{3, 2, 1})

		const commands = 30
		results := make(chan error, commands)
		var inputs []io.WriteCloser
		for range commands {
			inputs = append(inputs, startProduce(s, results))
		}
		sendLine(s, inputs, 6*time.Second)

		bubble.Cut(s.Brokers[2], s.Brokers[1]) // The presumed successor misses records, and so loses the election.
		sendLine(s, inputs, 100*time.Millisecond)
		bubble.Cut(s.Brokers[2], s.Brokers[0])
		sendLine(s, inputs, 0)

		finishProduce(s, inputs, results)
	})
}
