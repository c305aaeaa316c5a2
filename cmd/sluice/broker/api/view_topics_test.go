package api

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	records "github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/replica/engine"
)

// regions appends a batch with a record for each region, and waits until it is visible.
func (r *rig) regions(t *Topic, partition int32, ts int64, regions ...string) {
	r.t.Helper()
	b := batch.NewBuilder(batch.BuilderOptions{Codec: batch.LZ4})
	for i, region := range regions {
		b.Add(batch.Record{Timestamp: ts + int64(i), Value: []byte(region), Headers: []batch.RecordHeader{{Key: "region", Value: []byte(region)}}})
	}
	built, err := b.Build()
	p := t.Partitions[partition]
	if err == nil {
		_, err = p.Append(built, engine.AppendOptions{NowMs: r.broker.nowMs()})
	}
	done := make(chan error, 1)
	p.WhenCommitted(p.LogEnd(), func(err error) { done <- err })
	if err == nil {
		err = <-done
	}
	if err != nil {
		r.t.Fatal(err)
	}
}

const europe = "header('region') = 'eu'"

// viewOf makes a topic and a view of it.
func (r *rig) viewOf(partitions int32) (source, view *Topic) {
	r.t.Helper()
	source = r.create("orders", partitions)
	c := r.dial()
	got := ask[*kmsg.CreateTopicsResponse](c, createRequest("orders.eu", -1, -1, "view.source", "orders", "view.filter", europe), 7).Topics[0]
	if got.ErrorCode != 0 || got.NumPartitions != partitions || got.ReplicationFactor != 1 || got.TopicID == source.ID {
		r.t.Fatalf("created %+v", got)
	}
	return source, r.topic("orders.eu")
}

// TestView reads a view as any topic: by every version, with the source's offsets and epochs and an end of its own.
func TestView(t *testing.T) {
	r := newRig(t, rigOptions{})
	source, view := r.viewOf(2)
	c := r.dial()
	r.regions(source, 1, 1000, "us", "eu", "us", "eu", "us")
	r.regions(source, 1, 2000, "us", "us")
	r.regions(source, 1, 3000, "eu", "eu")
	r.regions(source, 1, 4000, "us")
	eachVersion(t, kmsg.Fetch, func(t *testing.T, v int16) {
		p := c.fetchOne(v, asking{topic: view, partition: 1})
		if got := offsetsIn(t, p.RecordBatches); !slices.Equal(got, []int64{1, 3, 7, 8}) || p.HighWatermark != 9 || p.LastStableOffset != 9 {
			t.Errorf("offsets %v, high watermark %d, last stable %d", got, p.HighWatermark, p.LastStableOffset)
		}
		if p = c.fetchOne(v, asking{topic: view, partition: 1, offset: 10}); p.ErrorCode != 0 || len(p.RecordBatches) > 0 {
			t.Errorf("at the source's end: %+v", p)
		}
		wantCode(t, "behind the source's end", c.fetchOne(v, asking{topic: view, partition: 1, offset: 11}).ErrorCode, kerr.OffsetOutOfRange)
	})
	eachVersionFrom(t, kmsg.ListOffsets, 1, func(t *testing.T, v int16) {
		for at, want := range map[int64]int64{listLatest: 9, listEarliest: 0, 1002: 3, 2000: 7, 4000: -1} {
			if got := c.listOne(v, listRequest(view, 1, at)); got.ErrorCode != 0 || got.Offset != want {
				t.Errorf("at %d: %+v, want offset %d", at, got, want)
			}
		}
	})
	if got := c.listOne(7, listRequest(view, 1, listMaxTimestamp)); got.Offset != 8 || got.Timestamp != 3001 {
		t.Errorf("largest timestamp %+v", got)
	}
	eachVersion(t, kmsg.Metadata, func(t *testing.T, v int16) {
		m := c.metadata(v, metadataOf("orders.eu"))
		if len(m.Topics) != 1 || len(m.Topics[0].Partitions) != 2 || m.Topics[0].Partitions[1].Leader != 7 || v >= 10 && m.Topics[0].TopicID != view.ID {
			t.Errorf("%+v", m.Topics)
		}
	})
	if got := pageOf(ask[*kmsg.DescribeTopicPartitionsResponse](c, partitionsRequest(9, "orders.eu"), 0)); got != "orders.eu:01" {
		t.Errorf("described as %q", got)
	}
	if filter, source := c.setting(kmsg.ConfigResourceTypeTopic, "orders.eu", "view.filter"); filter != europe || source != kmsg.ConfigSourceDynamicTopicConfig {
		t.Errorf("filter %q from %v", filter, source)
	}
	scanned, matched := view.Stats.View.Scanned.Load(), view.Stats.View.Matched.Load()
	if scanned < 10 || matched < 4 || matched >= scanned {
		t.Errorf("%d of %d records matched", matched, scanned)
	}
}

// TestViewIsReadOnly: what would change a view, or its filter, is against the rules, and the source goes on.
func TestViewIsReadOnly(t *testing.T) {
	r := newRig(t, rigOptions{})
	w := newWriter(t, r)
	c := w.c
	created := ask[*kmsg.CreateTopicsResponse](c, createRequest("v", -1, -1, "view.source", "t", "view.filter", europe), 7)
	wantCode(t, "create", created.Topics[0].ErrorCode, nil)
	view := r.topic("v")
	eachVersion(t, kmsg.Produce, func(t *testing.T, v int16) {
		wantCode(t, "produce", c.produceOne(view, -1, recordsOf(batch.BuilderOptions{}, 5), v).ErrorCode, kerr.PolicyViolation)
	})
	del := kmsg.NewPtrDeleteRecordsRequest()
	del.Topics = []kmsg.DeleteRecordsRequestTopic{{Topic: "v", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: -1}}}}
	wantCode(t, "delete records", ask[*kmsg.DeleteRecordsResponse](c, del, 2).Topics[0].Partitions[0].ErrorCode, kerr.PolicyViolation)
	grow := kmsg.NewPtrCreatePartitionsRequest()
	grow.Topics = []kmsg.CreatePartitionsRequestTopic{{Topic: "v", Count: 9}}
	wantCode(t, "create partitions", ask[*kmsg.CreatePartitionsResponse](c, grow, 3).Topics[0].ErrorCode, kerr.PolicyViolation)
	add := kmsg.NewPtrAddPartitionsToTxnRequest()
	add.TransactionalID, add.ProducerID, add.ProducerEpoch = w.id, int64(w.ID), int16(w.Epoch)
	add.Topics = []kmsg.AddPartitionsToTxnRequestTopic{{Topic: "v", Partitions: []int32{0}}}
	wantCode(t, "add to a transaction", ask[*kmsg.AddPartitionsToTxnResponse](c, add, 3).Topics[0].Partitions[0].ErrorCode, kerr.PolicyViolation)
	wantCode(t, "another filter", c.alter(2, false, kmsg.ConfigResourceTypeTopic, "v", "view.source", "t", "view.filter", "key = 'a'").ErrorCode, kerr.PolicyViolation)
	wantCode(t, "the same filter", c.alter(2, false, kmsg.ConfigResourceTypeTopic, "v", "view.source", "t", "view.filter", europe).ErrorCode, nil)
	wantCode(t, "a topic made a view", c.alter(2, false, kmsg.ConfigResourceTypeTopic, "t", "view.source", "v").ErrorCode, kerr.PolicyViolation)
	move := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	move.TimeoutMillis = 1000
	move.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{
		Topic: "v", Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: []int32{7}}},
	}}
	wantCode(t, "reassign", ask[*kmsg.AlterPartitionAssignmentsResponse](c, move, 0).Topics[0].Partitions[0].ErrorCode, kerr.PolicyViolation)
	elect := kmsg.NewPtrElectLeadersRequest()
	elect.TimeoutMillis = 1000
	elect.Topics = []kmsg.ElectLeadersRequestTopic{{Topic: "v", Partitions: []int32{0}}}
	wantCode(t, "elect the source's leader", ask[*kmsg.ElectLeadersResponse](c, elect, 1).Topics[0].Partitions[0].ErrorCode, kerr.ElectionNotNeeded)
	dirs := ask[*kmsg.DescribeLogDirsResponse](c, kmsg.NewPtrDescribeLogDirsRequest(), 4)
	for _, topic := range dirs.Dirs[0].Topics {
		if topic.Topic == "v" {
			t.Errorf("a view has files: %+v", topic)
		}
	}
	if _, err := r.broker.Find(t.Context(), records.Query{Topic: "v", Value: []byte("k0"), Latest: true}, time.Second); !errors.Is(err, kerr.InvalidRequest) {
		t.Errorf("a record was looked for behind the view's back: %v", err)
	}
	wantCode(t, "produce to the source", w.produce(12).ErrorCode, nil)
}

// TestViewLongPoll: records that do not match wake nobody, and the wait goes on.
func TestViewLongPoll(t *testing.T) {
	pollRig(t, nil, func(t *testing.T, r *rig) {
		source, view := r.viewOf(1)
		c := r.dial()
		req := fetchOf(asking{topic: view})
		req.MaxWaitMillis = 10_000
		req.SetVersion(12)
		began := time.Now()
		c.send(req)
		time.Sleep(2 * time.Second)
		r.regions(source, 0, 1, "us", "us")
		time.Sleep(2 * time.Second)
		r.regions(source, 0, 1, "eu")
		p := flatFetch(c.wantWait("a match", req, began, 4*time.Second))[0]
		if got := offsetsIn(t, p.RecordBatches); !slices.Equal(got, []int64{2}) {
			t.Errorf("offsets %v", got)
		}
	})
}

// TestViewGoesWithItsSource, and its source stays without it.
func TestViewGoesWithItsSource(t *testing.T) {
	r := newRig(t, rigOptions{})
	source, _ := r.viewOf(1)
	c := r.dial()
	r.regions(source, 0, 1, "eu")
	remove := func(names ...string) {
		t.Helper()
		for _, got := range ask[*kmsg.DeleteTopicsResponse](c, deleteRequest(names...), 6).Topics {
			wantCode(t, "delete", got.ErrorCode, nil)
		}
	}
	again := func() {
		t.Helper()
		got := ask[*kmsg.CreateTopicsResponse](c, createRequest("orders.eu", 1, 1, "view.source", "orders", "view.filter", europe), 7)
		wantCode(t, "create", got.Topics[0].ErrorCode, nil)
	}
	remove("orders.eu")
	if got := offsetsIn(t, c.fetchOne(12, asking{topic: source}).RecordBatches); len(got) != 1 {
		t.Errorf("the source has %v", got)
	}
	again()
	remove("orders")
	if r.broker.Topics()["orders.eu"] != nil {
		t.Error("a view without a source")
	}
	r.create("orders", 1)
	again()
	remove("orders", "orders.eu")
	r.create("orders", 1)
	again()
	remove("orders.eu", "orders")
}

func TestViewRefused(t *testing.T) {
	r := newRig(t, rigOptions{})
	r.viewOf(3)
	c := r.dial()
	for _, x := range []struct {
		what       string
		partitions int32
		settings   []string
		want       *kerr.Error
		text       string
	}{
		{"no filter", -1, []string{"view.source", "orders"}, kerr.InvalidConfig, "A view needs view.filter, such as header('region') = 'eu'."},
		{"no source", -1, []string{"view.filter", europe}, kerr.InvalidConfig, "A view needs view.source, the name of its source topic."},
		{"no such source", -1, []string{"view.filter", europe, "view.source", "x"}, kerr.InvalidConfig, "The source of the view, topic x, does not exist."},
		{"a view of a view", -1, []string{"view.filter", europe, "view.source", "orders.eu"}, kerr.InvalidConfig,
			"Topic orders.eu is a view itself: create a view of orders that combines both filters."},
		{"a bad filter", -1, []string{"view.filter", "region = 'eu", "view.source", "orders"}, kerr.InvalidConfig, ""},
		{"retention", -1, []string{"view.filter", europe, "view.source", "orders", "retention.ms", "1"}, kerr.InvalidConfig,
			"A view stores no records, so retention.ms does not apply: set it on the source, orders."},
		{"partitions", 1, []string{"view.filter", europe, "view.source", "orders"}, kerr.InvalidPartitions,
			"A view has the partitions of its source: orders has 3; give that number, or -1."},
	} {
		got := ask[*kmsg.CreateTopicsResponse](c, createRequest("v", x.partitions, -1, x.settings...), 7).Topics[0]
		wantCode(t, x.what, got.ErrorCode, x.want)
		if text := unnull(got.ErrorMessage); x.text != "" && text != x.text {
			t.Errorf("%s: %q", x.what, text)
		}
	}
}
