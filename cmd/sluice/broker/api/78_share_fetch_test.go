package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// newShareRig returns a client and topic "jobs", of which share group "g" starts at offset 0.
func newShareRig(t *testing.T) (*rig, *client, *Topic) {
	r := newStreamsRig(t)
	c, topic := r.dial(), r.create("jobs", 1)
	c.joinStreams("streams", "a") // waits for the group coordinator
	wantCode(t, "seek", c.seekShareGroup(0).Topics[0].Partitions[0].ErrorCode, nil)
	return r, c, topic
}

func (c *client) openShareSession(topic *Topic, partitions int32) *kmsg.ShareFetchResponse {
	asked := kmsg.ShareFetchRequestTopic{TopicID: topic.ID}
	for n := range partitions {
		asked.Partitions = append(asked.Partitions, kmsg.ShareFetchRequestTopicPartition{Partition: n})
	}
	return ask[*kmsg.ShareFetchResponse](c, &kmsg.ShareFetchRequest{
		GroupID: new("g"), MemberID: new("a"), MaxWaitMillis: 10_000, MaxBytes: 1 << 20, MaxRecords: 100,
		Topics: []kmsg.ShareFetchRequestTopic{asked},
	}, 2)
}

func TestShareFetchCountsItsBytes(t *testing.T) {
	r, c, topic := newShareRig(t)
	r.fill(topic, 0, 1, 100_000)
	got := len(c.openShareSession(topic, 1).Topics[0].Partitions[0].Records)
	if counted := topic.Stats.BytesOut.Load(); int64(got) != topic.Partitions[0].Size() || counted != int64(got) {
		t.Errorf("received %d bytes, counted %d, stored %d", got, counted, topic.Partitions[0].Size())
	}
}

func TestShareFetchBoundsUnknownPartitions(t *testing.T) {
	_, c, topic := newShareRig(t)
	wantCode(t, "at the limit", c.openShareSession(topic, 1001).ErrorCode, nil)
	wantCode(t, "above the limit", c.openShareSession(topic, 1002).ErrorCode, kerr.InvalidRequest)
}
