package api

import (
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/remotestorage"
)

// pipeline writes requests in one piece, and returns their responses.
func (c *client) pipeline(requests ...kmsg.Request) []kmsg.Response {
	c.t.Helper()
	c.sendAll(requests...)
	return c.receiveAll(requests...)
}

func (c *client) sendAll(requests ...kmsg.Request) {
	c.t.Helper()
	var raw []byte
	for _, req := range requests {
		c.next++
		c.owed = append(c.owed, c.next)
		raw = append(raw, kmsg.NewRequestFormatter().AppendRequest(nil, req, c.next)...)
	}
	c.write(raw)
}

func (c *client) receiveAll(requests ...kmsg.Request) (responses []kmsg.Response) {
	c.t.Helper()
	for _, req := range requests {
		responses = append(responses, c.receive(req))
	}
	return responses
}

func produceInVersion(topic *Topic, version int16) *kmsg.ProduceRequest {
	req := produceRequest(topic, 1, recordsOf(batch.BuilderOptions{}, 10), 0)
	req.Version = version
	return req
}

func TestRequestsTakeEffectAfterDeleteRecords(t *testing.T) {
	r := newRig(t, rigOptions{})
	topic := r.create("t", 1)
	r.fill(topic, 0, 1, 10)
	purge := &kmsg.DeleteRecordsRequest{Topics: []kmsg.DeleteRecordsRequestTopic{{
		Topic: "t", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: -1}},
	}}}
	list := listRequest(topic, 0, listEarliest)
	list.Version = 9

	c := r.dial()
	for range 40 {
		end := int64(topic.Partitions[0].LogEnd())
		got := c.pipeline(purge, list, produceInVersion(topic, 12))
		listed := got[1].(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].Offset
		if start := int64(topic.Partitions[0].LogStart()); listed != end || start != end {
			t.Fatalf("after a purge at %d, ListOffsets returns %d and the log starts at %d", end, listed, start)
		}
	}
}

func TestRequestsTakeEffectAfterMetadataChanges(t *testing.T) {
	r := newRig(t, rigOptions{})
	create := func(name string) kmsg.Request {
		return &kmsg.CreateTopicsRequest{Version: 5, TimeoutMillis: 10_000, Topics: []kmsg.CreateTopicsRequestTopic{{
			Topic: name, NumPartitions: 1, ReplicationFactor: 1,
		}}}
	}
	remove := &kmsg.DeleteTopicsRequest{Version: 5, TimeoutMillis: 10_000, TopicNames: []string{"t", "u"}}
	produce := produceInVersion(&Topic{Name: "t"}, 12)
	codeOf := func(resp kmsg.Response) int16 { return resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode }

	c := r.dial()
	for range 20 {
		got := c.pipeline(create("t"), create("u"), produce, remove, produce)
		wantCode(t, "after the creation", codeOf(got[2]), nil)
		wantCode(t, "after the deletion", codeOf(got[4]), kerr.UnknownTopicOrPartition)
	}
}

func TestMetadataIsNoOlderThanAnEarlierFetch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, rigOptions{quiet: true})
		topic := r.create("t", 1)
		fetch := &kmsg.FetchRequest{
			Version: 4, ReplicaID: -1, MaxWaitMillis: 5000, MinBytes: 1, MaxBytes: 1000,
			Topics: []kmsg.FetchRequestTopic{{Topic: "t", Partitions: []kmsg.FetchRequestTopicPartition{{PartitionMaxBytes: 1000}}}},
		}
		metadata := &kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{{Topic: new("u")}}}

		c := r.dial()
		c.sendAll(fetch, metadata)
		synctest.Wait()

		r.create("u", 1)
		r.fill(topic, 0, 1, 10)
		got := c.receiveAll(fetch, metadata)

		if end := got[0].(*kmsg.FetchResponse).Topics[0].Partitions[0].HighWatermark; end != 1 {
			t.Fatalf("the fetch shows the end %d, so it has not waited for the write", end)
		}
		wantCode(t, "a topic from before that write", got[1].(*kmsg.MetadataResponse).Topics[0].ErrorCode, nil)
	})
}

func TestNothingOvertakesAChangeOfObjectStorage(t *testing.T) {
	for action, want := range map[remotestorage.Action]ordering{
		remotestorage.Claim:          exclusive,
		remotestorage.Prune:          exclusive,
		remotestorage.PruneTopic:     exclusive,
		remotestorage.PlanPruneTopic: readsSlowly,
		remotestorage.VerifyPrefix:   readsSlowly,
	} {
		if got := lookup(Supported, remotestorage.Key).footprintOf(&remotestorage.Request{Action: action}).ordering; got != want {
			t.Errorf("%s has ordering %d, want %d", action, got, want)
		}
	}
}

func TestNothingOvertakesTheCreationOfTheOffsetsTopic(t *testing.T) {
	r := newRig(t, rigOptions{})
	r.create("t", 1)
	commit := commitRequest("g", 5)
	commit.Version = 8

	got := r.dial().pipeline(commit, &kmsg.OffsetFetchRequest{Version: 3, Group: "g"})
	if topics := got[1].(*kmsg.OffsetFetchResponse).Topics; len(topics) != 1 || topics[0].Partitions[0].Offset != 5 {
		t.Errorf("after a commit of 5, OffsetFetch returns %+v", topics)
	}
}

func TestRequestsThatWaitForOtherClientsHoldNothingBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, rigOptions{quiet: true})
		topic := r.create("t", 2)
		r.dial().member("g") // It does not join again.

		c := r.dial()
		c.send(joinRequest("g"))
		c.send(&kmsg.FetchRequest{
			Version: 4, ReplicaID: -1, MaxWaitMillis: 5000, MinBytes: 1, MaxBytes: 1000,
			Topics: []kmsg.FetchRequestTopic{{Topic: "t", Partitions: []kmsg.FetchRequestTopicPartition{{Partition: 1}}}},
		})
		c.send(&kmsg.HeartbeatRequest{Group: "g"})
		c.send(&kmsg.InitProducerIDRequest{TransactionalID: new("x"), TransactionTimeoutMillis: 1000})
		c.send(&kmsg.MetadataRequest{})
		c.send(produceInVersion(topic, 12))
		synctest.Wait()

		answered := r.broker.Stats.API(int16(kmsg.Fetch)).TotalNano.Load() > 0
		if end := topic.Partitions[0].LogEnd(); end != 1 || answered {
			t.Errorf("the log ends at %d, and the fetch has ended: %v", end, answered)
		}
	})
}
