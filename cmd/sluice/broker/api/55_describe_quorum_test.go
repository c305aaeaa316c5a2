package api

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto"
)

func askQuorum(c *client, v int16, topic string, partitions ...int32) *kmsg.DescribeQuorumResponse {
	req := kmsg.NewPtrDescribeQuorumRequest()
	rt := kmsg.NewDescribeQuorumRequestTopic()
	rt.Topic = topic
	for _, p := range partitions {
		rt.Partitions = append(rt.Partitions, kmsg.DescribeQuorumRequestTopicPartition{Partition: p})
	}
	req.Topics = append(req.Topics, rt)
	return ask[*kmsg.DescribeQuorumResponse](c, req, v)
}

// TestDescribeQuorum: a broker that is alone is the leader and the only voter of the metadata; no other
// partition is described.
func TestDescribeQuorum(t *testing.T) {
	r := newRig(t, rigOptions{})
	r.create("t", 1)
	c := r.dial()
	eachVersion(t, kmsg.DescribeQuorum, func(t *testing.T, v int16) {
		resp := askQuorum(c, v, "__cluster_metadata", 0)
		p := resp.Topics[0].Partitions[0]
		end := r.broker.Controller.Image().Version()
		if resp.ErrorCode != 0 || p.ErrorCode != 0 || p.LeaderID != 7 || p.LeaderEpoch < 1 || p.HighWatermark != end ||
			len(p.CurrentVoters) != 1 || len(p.Observers) != 0 || p.CurrentVoters[0].ReplicaID != 7 || p.CurrentVoters[0].LogEndOffset != end {
			t.Fatalf("got %+v", resp)
		}
		if age := time.Since(time.UnixMilli(p.CurrentVoters[0].LastCaughtUpTimestamp)); v >= 1 && (age < -time.Second || age > time.Minute) {
			t.Errorf("caught up %v ago", age)
		}
		if id := kafkaproto.TopicID(p.CurrentVoters[0].ReplicaDirectoryID).String(); v >= 2 && (id != r.broker.Controller.Identity().Directory || len(resp.Nodes) != 1) {
			t.Errorf("directory %s, nodes %+v", id, resp.Nodes)
		}
		for _, other := range []*kmsg.DescribeQuorumResponse{
			askQuorum(c, v, "t", 0), askQuorum(c, v, "__cluster_metadata", 1), askQuorum(c, v, "__cluster_metadata", 0, 0),
		} {
			wantCode(t, "another partition", other.Topics[0].Partitions[0].ErrorCode, kerr.UnknownTopicOrPartition)
		}
	})
}
