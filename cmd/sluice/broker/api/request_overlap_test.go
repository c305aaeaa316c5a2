package api

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/quota"
	"github.com/sluicelog/sluice/kafkaproto/batch"
)

const fetchWait = 5 * time.Second

// longPoll asks for an offset of a partition of the topic t, and waits for fetchWait.
func longPoll(partition int32, offset int64) *kmsg.FetchRequest {
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition = partition
	p.FetchOffset = offset
	p.PartitionMaxBytes = 1 << 20
	return &kmsg.FetchRequest{
		Version: 5, ReplicaID: -1, MaxWaitMillis: int32(fetchWait.Milliseconds()), MinBytes: 1, MaxBytes: 1 << 20,
		Topics: []kmsg.FetchRequestTopic{{Topic: "t", Partitions: []kmsg.FetchRequestTopicPartition{p}}},
	}
}

func listEnd(topic *Topic, iso int8) *kmsg.ListOffsetsRequest {
	req := listRequest(topic, 0, listLatest)
	req.Version = 9
	req.IsolationLevel = iso
	return req
}

// endOf returns the end of the first partition of a response.
func endOf(resp kmsg.Response) int64 {
	if fetched, ok := resp.(*kmsg.FetchResponse); ok {
		return fetched.Topics[0].Partitions[0].HighWatermark
	}
	return resp.(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].Offset
}

// withQuietTopic runs a test in virtual time, with the topic t of two partitions.
func withQuietTopic(t *testing.T, test func(*testing.T, *rig, *Topic)) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, rigOptions{quiet: true})
		test(t, r, r.create("t", 2))
	})
}

// The Java consumer sends ListOffsets behind its Fetch, and computes its lag from whichever end it has read last.
func TestEndDoesNotGoBackBehindAWaitingFetch(t *testing.T) {
	withQuietTopic(t, func(t *testing.T, r *rig, topic *Topic) {
		atOnce := longPoll(0, 0)
		atOnce.MaxWaitMillis = 0
		requests := []kmsg.Request{longPoll(0, 0), listEnd(topic, 0), listEnd(topic, 1), atOnce}

		c := r.dial()
		c.sendAll(requests...)
		time.Sleep(time.Second)
		r.fill(topic, 0, 1, 10)

		for i, resp := range c.receiveAll(requests...) {
			if end := endOf(resp); end != 1 {
				t.Errorf("response %d has the end %d, want 1", i, end)
			}
		}
		if took := time.Duration(r.broker.Stats.API(int16(kmsg.ListOffsets)).TotalNano.Load()); took >= time.Second {
			t.Errorf("the latency of ListOffsets is %v, and so includes the fetch's wait", took)
		}
	})
}

func TestFetchSeesAnEarlierProduce(t *testing.T) {
	withHeldSyncs(t, func(*rig) {}, func(t *testing.T, r *rig, topic *Topic) {
		fetch := longPoll(0, 0)
		fetch.MaxWaitMillis = 0
		requests := []kmsg.Request{produceInVersion(topic, 12), fetch}

		c := r.dial()
		c.sendAll(requests...)
		synctest.Wait()
		r.letGo()

		if end := endOf(c.receiveAll(requests...)[1]); end != 1 {
			t.Errorf("the fetch has the end %d, want 1", end)
		}
	})
}

func TestProduceShowsTheLogStartOfItsTurn(t *testing.T) {
	withQuietTopic(t, func(t *testing.T, r *rig, topic *Topic) {
		r.fill(topic, 0, 3, 10)
		requests := []kmsg.Request{longPoll(1, 0), produceInVersion(topic, 12)}

		c := r.dial()
		c.sendAll(requests...)
		synctest.Wait()
		r.dial().pipeline(&kmsg.DeleteRecordsRequest{Topics: []kmsg.DeleteRecordsRequestTopic{{
			Topic: "t", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 2}},
		}}})

		produced := c.receiveAll(requests...)[1].(*kmsg.ProduceResponse).Topics[0]
		if p := produced.Partitions[0]; produced.Topic != "t" || p.BaseOffset != 3 || p.LogStartOffset != 2 {
			t.Errorf("got %+v, want the offset 3 and the log start 2 of t", produced)
		}
		if took := r.broker.Stats.ProduceTimes().Total; took > time.Second {
			t.Errorf("the produce latency is %v, and so includes the fetch's wait", took)
		}
	})
}

func TestErrorsOfRecordsAreNotHeld(t *testing.T) {
	withQuietTopic(t, func(t *testing.T, r *rig, _ *Topic) {
		builder := batch.NewBuilder(batch.BuilderOptions{})
		builder.Add(batch.Record{Timestamp: time.Now().UnixMilli()})
		withoutKey, err := builder.Build()
		if err != nil {
			t.Fatal(err)
		}
		produce := produceRequest(r.create("compacted", 1, "cleanup.policy", "compact"), 1, withoutKey, 0)
		produce.Version = 12
		requests := []kmsg.Request{longPoll(1, 0), produce}

		c := r.dial()
		c.sendAll(requests...)
		synctest.Wait()
		if r.broker.Stats.API(int16(kmsg.Produce)).BytesOut.Load() == 0 {
			t.Error("the response is not encoded, so it is outside the memory budget")
		}

		p := c.receiveAll(requests...)[1].(*kmsg.ProduceResponse).Topics[0].Partitions[0]
		if len(p.ErrorRecords) != 1 || p.LogStartOffset != -1 {
			t.Errorf("got %+v, want one record's error and no log start", p)
		}
	})
}

// Whatever lies between them, a Produce and a heartbeat take effect at once. A read leaves the Fetch waiting.
func TestNothingDelaysAWriteBehindAWaitingFetch(t *testing.T) {
	for _, row := range Supported {
		if row.Key == int16(kmsg.Produce) { // An empty one has acks=0, and no response.
			continue
		}

		t.Run(row.Name, func(t *testing.T) {
			withQuietTopic(t, func(t *testing.T, r *rig, topic *Topic) {
				r.dial().member("g")
				between := row.request(row.Min)
				if defaults, ok := between.(interface{ Default() }); ok {
					defaults.Default()
				}
				answered := func(key kmsg.Key) int64 { return r.broker.Stats.API(int16(key)).Requests.Load() }

				c := r.dial()
				go func() { _, _ = io.Copy(io.Discard, c.conn) }() // An unread response can block the connection's reader.
				c.sendAll(longPoll(1, 0), between, produceInVersion(topic, 12), &kmsg.HeartbeatRequest{Group: "g"})
				synctest.Wait()
				if end := topic.Partitions[0].LogEnd(); end != 1 || answered(kmsg.Heartbeat) == 0 {
					t.Errorf("the log ends at %d, and %d heartbeats have arrived", end, answered(kmsg.Heartbeat))
				}
				if row.footprintOf(between).ordering.reads() && answered(kmsg.Fetch) > 0 {
					t.Error("the fetch has stopped waiting")
				}
			})
		})
	}
}

func TestWaitsOfFetchesDoNotAddUp(t *testing.T) {
	withQuietTopic(t, func(t *testing.T, r *rig, _ *Topic) {
		longer := longPoll(0, 0)
		longer.MaxWaitMillis += 1000

		began := time.Now()
		r.dial().pipeline(longPoll(0, 0), longPoll(1, 0), longer)
		if took := time.Since(began); took != fetchWait+time.Second {
			t.Errorf("three fetches took %v, want the longest of their waits", took)
		}
	})
}

func TestChangeEndsTheWaitOfEarlierFetches(t *testing.T) {
	withQuietTopic(t, func(t *testing.T, r *rig, _ *Topic) {
		c := r.dial()
		began := time.Now()
		c.pipeline(longPoll(0, 0), longPoll(1, 0), &kmsg.DeleteRecordsRequest{}, longPoll(0, 0))
		if took := time.Since(began); took != fetchWait {
			t.Errorf("the requests took %v, want the wait of the last fetch", took)
		}
	})
}

func TestLargeRequestDoesNotWaitLongWithItsMemory(t *testing.T) {
	withQuietTopic(t, func(t *testing.T, r *rig, topic *Topic) {
		endless := longPoll(0, 0)
		endless.MaxWaitMillis = 3_600_000
		read := listEnd(topic, 0)
		read.Topics[0].Partitions = make([]kmsg.ListOffsetsRequestTopicPartition, 10_000)
		write := produceInVersion(topic, 12)
		write.Topics[0].Partitions = make([]kmsg.ProduceRequestTopicPartition, 10_000)

		for i, large := range []kmsg.Request{read, write} {
			c := r.dial()
			c.sendAll(endless, large)
			time.Sleep(millis(maxReservedWaitMs) - time.Second)
			if r.broker.Stats.API(int16(kmsg.Fetch)).Requests.Load() > int64(i) {
				t.Errorf("the fetch before %T has ended early", large)
			}
			c.receiveAll(endless, large)
		}
	})
}

func TestPostponedFetchWaitsOutAThrottle(t *testing.T) {
	withQuietTopic(t, func(t *testing.T, r *rig, topic *Topic) {
		wantCode(t, "set the quota", r.alterQuotas(quotaEntry("user", nil, quota.Fetch, 1000))[0].ErrorCode, nil)
		first, second := longPoll(0, 0), longPoll(0, 0)

		c := r.dial()
		c.sendAll(first, second)
		synctest.Wait()
		r.fill(topic, 0, 1, 5000)

		throttle := millis(c.receive(first).(*kmsg.FetchResponse).ThrottleMillis)
		began := time.Now()
		c.receive(second)
		if took := time.Since(began); throttle == 0 || took < throttle-time.Millisecond {
			t.Errorf("the second response came after %v, with a throttle of %v", took, throttle)
		}
	})
}

func TestDrainAnswersWhatWaitsBehindAFetch(t *testing.T) {
	withQuietTopic(t, func(t *testing.T, r *rig, topic *Topic) {
		requests := []kmsg.Request{longPoll(1, 0), listEnd(topic, 0), produceInVersion(topic, 12), longPoll(1, 0)}
		c := r.dial()
		c.sendAll(requests...)
		synctest.Wait()

		began := time.Now()
		r.broker.Drain()
		got := c.receiveAll(requests...)
		wantCode(t, "produce", got[2].(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode, nil)
		if took := time.Since(began); took > 0 {
			t.Errorf("the responses took %v", took)
		}
	})
}

func TestDisconnectEndsWhatWaitsBehindAFetch(t *testing.T) {
	withQuietTopic(t, func(t *testing.T, r *rig, topic *Topic) {
		c := r.dial()
		c.sendAll(longPoll(1, 0), listEnd(topic, 0), produceInVersion(topic, 12), longPoll(1, 0))
		synctest.Wait()

		var info *ClientInfo
		for key := range r.broker.conns.Range {
			info = key.(*ClientInfo)
		}
		_ = c.conn.Close()
		synctest.Wait()

		o := &info.order
		if o.first != nil || len(o.unanswered) > 0 || len(o.postponed) > 0 || o.advancing || len(info.waiting()) > 0 {
			t.Errorf("the connection still has the requests %+v", o.unanswered)
		}
	})
}

func TestLeaveGroupEndsItsMembersJoin(t *testing.T) {
	withQuietTopic(t, func(t *testing.T, r *rig, _ *Topic) {
		r.dial().member("g") // It does not join again.

		c := r.dial()
		join := joinRequest("g")
		join.MemberID = ask[*kmsg.JoinGroupResponse](c, join, 4).MemberID
		describe := &kmsg.DescribeGroupsRequest{Groups: []string{"g"}}

		began := time.Now()
		got := c.pipeline(join, &kmsg.LeaveGroupRequest{Group: "g", MemberID: join.MemberID}, describe)
		wantCode(t, "join", got[0].(*kmsg.JoinGroupResponse).ErrorCode, kerr.UnknownMemberID)
		if took, members := time.Since(began), got[2].(*kmsg.DescribeGroupsResponse).Groups[0].Members; took > 0 || len(members) != 1 {
			t.Errorf("after %v, the group has %d members", took, len(members))
		}
	})
}

func TestDescriptionWaitsForAnEarlierJoin(t *testing.T) {
	withQuietTopic(t, func(t *testing.T, r *rig, _ *Topic) {
		r.dial().member("g") // It does not join again, so the rebalance removes it.
		join := joinRequest("g")
		join.Version = 3
		requests := []kmsg.Request{join, &kmsg.DescribeGroupsRequest{Groups: []string{"g"}}}

		c := r.dial()
		c.sendAll(requests...)
		time.Sleep(millis(join.RebalanceTimeoutMillis))

		got := c.receiveAll(requests...)
		wantCode(t, "join", got[0].(*kmsg.JoinGroupResponse).ErrorCode, nil)
		if g := got[1].(*kmsg.DescribeGroupsResponse).Groups[0]; g.State != "CompletingRebalance" || len(g.Members) != 1 {
			t.Errorf("after the join, the group is %s with %d members", g.State, len(g.Members))
		}
	})
}

func TestShareResponsesWaitForTheirTurn(t *testing.T) {
	withQuietTopic(t, func(t *testing.T, r *rig, _ *Topic) {
		requests := []kmsg.Request{longPoll(0, 0), &kmsg.ShareFetchRequest{Version: 1}, &kmsg.ShareAcknowledgeRequest{Version: 1}}
		c := r.dial()
		c.sendAll(requests...)
		synctest.Wait()

		for _, req := range requests {
			if r.broker.Stats.API(req.Key()).Requests.Load() > 0 {
				t.Errorf("the response to %s is complete, and its leaders may be outdated when it leaves", kmsg.NameForKey(req.Key()))
			}
		}
		c.receiveAll(requests...)
	})
}
