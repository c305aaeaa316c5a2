package api

import (
	"errors"
	"fmt"
	"hash/crc32"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto"
	records "github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/keyindex"
	"github.com/sluicelog/sluice/log/remotetest"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/replica/engine"
)

// remoteRig is topic "in", with four sealed segments that can be moved to remote storage.
type remoteRig struct {
	*rig
	storage  remotetest.Storage
	in       *Topic
	end      int64 // readers compare what lies below it
	epochMs  int64 // the first record's timestamp
	producer *client
	names    int
}

// loadWaitMs is the time that requests are prepared to wait. Tests fail if a request needs it.
const loadWaitMs = 8000

func withRemoteRig(t *testing.T, test func(*testing.T, *remoteRig)) {
	pollRig(t, map[string]string{"offsets.topic.num.partitions": "1"}, func(t *testing.T, base *rig) {
		r := &remoteRig{rig: base, epochMs: base.broker.nowMs() - 10*60_000, producer: base.dial()}
		r.in, r.storage.Fields = r.create("in", 2, "index.keys", "key"), []keyindex.Field{keyindex.Key}
		p := r.in.Partitions[0]
		add := func(b batch.Batch) {
			if _, err := p.Append(b, engine.AppendOptions{NowMs: r.broker.nowMs()}); err != nil {
				t.Fatal(err)
			}
		}
		for n := range 5 {
			add(r.pair(batch.BuilderOptions{}))
			// Producer 1 aborts a transaction that spans three segments, and producer 2 commits one.
			if n < 3 {
				for _, id := range []kafkaproto.ProducerID{1, 2} {
					add(r.pair(batch.BuilderOptions{Transactional: true, Producer: &batch.Producer{ID: id, BaseSequence: int32(2 * n)}}))
				}
			} else if n == 3 {
				add(batch.Control(batch.Abort, 1, 1, 0, r.epochMs))
				add(batch.Control(batch.Commit, 1, 2, 0, r.epochMs))
			}
			add(r.pair(batch.BuilderOptions{Codec: batch.LZ4}))
			if n < 4 {
				if err := p.Log().Roll(); err != nil {
					t.Fatal(err)
				}
			}
		}
		r.end = int64(p.LogEnd())
		time.Sleep(time.Minute) // for sealing and indexing
		test(t, r)
	})
}

// pair builds the next batch: one record for each region. Timestamps ascend until offset 20, and are low after it.
func (r *remoteRig) pair(o batch.BuilderOptions) batch.Batch {
	b, off := batch.NewBuilder(o), int64(r.in.Partitions[0].LogEnd())
	for i, region := range []string{"eu", "us"} {
		ts := r.epochMs
		if off < 20 {
			ts += off + int64(i)
		}
		b.Add(batch.Record{
			Timestamp: ts, Key: []byte(region), Value: fmt.Appendf(nil, "%d", off+int64(i)),
			Headers: []batch.RecordHeader{{Key: "region", Value: []byte(region)}},
		})
	}
	built, err := b.Build()
	if err != nil {
		panic(err)
	}
	return built
}

func (r *remoteRig) offload() {
	if err := r.storage.Offload(r.in.Partitions[0].Log().Sources()); err != nil {
		r.t.Fatal(err)
	}
}

// produceRequest adds a record that no reader selects.
func (r *remoteRig) produceRequest() *kmsg.ProduceRequest {
	b := batch.NewBuilder(batch.BuilderOptions{})
	b.Add(batch.Record{Timestamp: r.epochMs, Key: []byte("later")})
	built, err := b.Build()
	if err != nil {
		r.t.Fatal(err)
	}
	req := produceRequest(r.in, -1, built, 0)
	req.SetVersion(12)
	return req
}

// run calls read, and ends each load with outcome after a record was produced during it. It returns the number of
// times that it did so.
func (r *remoteRig) run(outcome error, read func()) (loads int) {
	done, began := make(chan struct{}), time.Now()
	go func() {
		defer close(done)
		read()
	}()
	for {
		synctest.Wait()
		select {
		case <-done:
			if took := time.Since(began); took > loadWaitMs*time.Millisecond/2 {
				r.t.Errorf("the reader took %v, so it missed a notification", took)
			}
			return loads
		default:
		}
		if r.storage.Loading() == 0 {
			time.Sleep(5 * time.Millisecond)
			continue
		}
		wantCode(r.t, "produce", ask[*kmsg.ProduceResponse](r.producer, r.produceRequest(), 12).Topics[0].Partitions[0].ErrorCode, nil)
		synctest.Sleep(20 * time.Millisecond)
		r.storage.Finish(outcome)
		loads++
	}
}

// A remoteReader prepares a reader with state of its own. The reader describes what it has received so far, and after
// an error it can continue.
type remoteReader func(*remoteRig) func() (string, error)

// describeRecords lists the records below end, and returns the offset after the batches.
func (r *remoteRig) describeRecords(to *strings.Builder, raw []byte) (next int64) {
	_, err := batch.Scan(raw, func(_ int, b batch.Batch) (bool, error) {
		if next = int64(b.NextOffset()); int64(b.BaseOffset()) < r.end {
			fmt.Fprintf(to, "%d-%d:%x ", b.BaseOffset(), b.LastOffset(), crc32.ChecksumIEEE(b))
		}
		return true, b.VerifyCRC()
	})
	if err != nil {
		r.t.Error(err)
	}
	return next
}

func waitingFetch(asks ...asking) *kmsg.FetchRequest {
	req := fetchOf(asks...)
	req.MaxWaitMillis, req.IsolationLevel = loadWaitMs, 1
	req.SetVersion(17)
	return req
}

// consume fetches a batch at a time, up to an offset.
func (r *remoteRig) consume(topic *Topic, to int64) func() (string, error) {
	c, off := r.dial(), int64(0)
	var got strings.Builder
	return func() (string, error) {
		for off < to {
			p := flatFetch(ask[*kmsg.FetchResponse](c, waitingFetch(asking{topic: topic, offset: off, maxBytes: 1}), 17))[0]
			if p.ErrorCode != 0 {
				return "", kerr.ErrorForCode(p.ErrorCode)
			}
			if len(p.RecordBatches) == 0 {
				return "", fmt.Errorf("no records at offset %d", off)
			}
			off = r.describeRecords(&got, p.RecordBatches)
			fmt.Fprintln(&got, p.AbortedTransactions, p.LogStartOffset)
		}
		return got.String(), nil
	}
}

func (r *remoteRig) newName() string {
	r.names++
	return fmt.Sprint("reader", r.names)
}

func (r *remoteRig) newView() *Topic {
	req := createRequest(r.newName(), -1, -1, "view.source", "in", "view.filter", europe)
	wantCode(r.t, "create a view", ask[*kmsg.CreateTopicsResponse](r.dial(), req, 7).Topics[0].ErrorCode, nil)
	return r.topic(req.Topics[0].Topic)
}

func (r *remoteRig) list(topic *Topic, timestamp int64) func() (string, error) {
	c := r.dial()
	return func() (string, error) {
		req := listRequest(topic, 0, timestamp)
		req.IsolationLevel = 1
		p := c.listOne(9, req)
		return fmt.Sprint(p.Offset, p.Timestamp, p.LeaderEpoch), kerr.ErrorForCode(p.ErrorCode)
	}
}

func (r *remoteRig) lookUp(q records.Query) func() (string, error) {
	c := r.dial()
	q.Topic, q.Partitions = "in", []int32{0}
	return func() (string, error) {
		a := c.find(q).Answer
		if skipped := a.Partitions[0].Skipped; !a.Complete && len(skipped) > 0 && strings.Contains(skipped[0].Reason, "unavailable") {
			return "", kerr.KafkaStorageError
		}
		for i := range a.Records {
			a.Records[i].Location.Segment = "" // the name of a file or of an object
		}
		return fmt.Sprint(a.Complete, a.Records, a.Partitions[0].Note), nil
	}
}

// shareMember is the only member of a new share group.
type shareMember struct {
	*client
	group string
	topic *Topic
	epoch int32
}

func (r *remoteRig) newShareMember(settings ...string) *shareMember {
	m := &shareMember{client: r.dial(), group: r.newName(), topic: r.in}
	changes := []alteration{{"share.isolation.level", opSet, "read_committed"}}
	for i := 0; i < len(settings); i += 2 {
		changes = append(changes, alteration{settings[i], opSet, settings[i+1]})
	}
	wantCode(r.t, "configure", m.incrementally(1, false, kmsg.ConfigResourceTypeGroupConfig, m.group, changes...).ErrorCode, nil)
	wantCode(r.t, "join", m.joinShareGroup(m.group).ErrorCode, nil)
	return m
}

func (m *shareMember) request() *kmsg.ShareFetchRequest {
	m.epoch++
	return &kmsg.ShareFetchRequest{
		Version: 2, GroupID: &m.group, MemberID: new("a"), ShareSessionEpoch: m.epoch - 1,
		MaxWaitMillis: loadWaitMs, MaxBytes: 1 << 20, MaxRecords: 100,
		Topics: []kmsg.ShareFetchRequestTopic{{TopicID: m.topic.ID, Partitions: []kmsg.ShareFetchRequestTopicPartition{{}}}},
	}
}

// acquire lists the offsets below end that a member receives, with their delivery counts.
func (r *remoteRig) acquire(m *shareMember) func() (string, error) {
	var got, batches strings.Builder
	next := int64(0)
	return func() (string, error) {
		for next < r.end {
			p := ask[*kmsg.ShareFetchResponse](m.client, m.request(), 2).Topics[0].Partitions[0]
			if p.ErrorCode != 0 {
				return "", kerr.ErrorForCode(p.ErrorCode)
			}
			if len(p.AcquiredRecords) == 0 {
				return "", fmt.Errorf("no records after offset %d", next)
			}
			r.describeRecords(&batches, p.Records)
			for _, a := range p.AcquiredRecords {
				for next = a.FirstOffset; next <= a.LastOffset && next < r.end; next++ {
					fmt.Fprintf(&got, "%d/%d ", next, a.DeliveryCount)
				}
			}
		}
		return got.String() + batches.String(), nil
	}
}

var remoteReaders = map[string]remoteReader{
	"Fetch":      func(r *remoteRig) func() (string, error) { return r.consume(r.in, r.end) },
	"view Fetch": func(r *remoteRig) func() (string, error) { return r.consume(r.newView(), r.end-1) },
	"ShareFetch": func(r *remoteRig) func() (string, error) {
		return r.acquire(r.newShareMember("share.auto.offset.reset", "earliest"))
	},
	"ShareFetch by duration": func(r *remoteRig) func() (string, error) {
		return r.acquire(r.newShareMember("share.auto.offset.reset", "by_duration:PT1H"))
	},
	"lookup by key": func(r *remoteRig) func() (string, error) { return r.lookUp(records.Query{Value: []byte("eu")}) },
	"lookup without an index": func(r *remoteRig) func() (string, error) {
		return r.lookUp(records.Query{Field: "header:region", Value: []byte("us")})
	},
	"lookup by offset":         func(r *remoteRig) func() (string, error) { return r.lookUp(records.Query{At: &records.At{Offset: 12}}) },
	"ListOffsets by time":      func(r *remoteRig) func() (string, error) { return r.list(r.in, r.epochMs+11) },
	"ListOffsets largest":      func(r *remoteRig) func() (string, error) { return r.list(r.in, listMaxTimestamp) },
	"view ListOffsets by time": func(r *remoteRig) func() (string, error) { return r.list(r.newView(), r.epochMs+10) },
	"view ListOffsets largest": func(r *remoteRig) func() (string, error) { return r.list(r.newView(), listMaxTimestamp) },
}

// TestRemoteSegmentsGiveTheSameResults compares each reader's results from local segments with those from remote ones
// that are slow, and from remote ones that have failed before.
func TestRemoteSegmentsGiveTheSameResults(t *testing.T) {
	outage := kafkaproto.MarkCorrupt(errors.Join(segment.ErrGone, kerr.OffsetOutOfRange))
	for name, prepare := range remoteReaders {
		t.Run(name, func(t *testing.T) {
			withRemoteRig(t, func(t *testing.T, r *remoteRig) {
				want, err := prepare(r)()
				if err != nil {
					t.Fatal(err)
				}
				r.offload()
				var got string
				read := prepare(r)
				if loads := r.run(nil, func() { got, err = read() }); loads == 0 || got != want || err != nil {
					t.Errorf("after %d loads: %v\n got %s\nwant %s", loads, err, got, want)
				}

				r.storage.Evict()
				read = prepare(r)
				if r.run(outage, func() { got, err = read() }); !errors.Is(err, kerr.KafkaStorageError) {
					t.Errorf("during an outage: %s, %v", got, err)
				}
				if err := r.in.Partitions[0].Offline(); err != nil {
					t.Fatal(err)
				}
				r.storage.Finish(outage)
				r.storage.Evict()
				time.Sleep(11 * time.Second) // a share partition pauses after a failure
				if r.run(nil, func() { got, err = read() }); got != want || err != nil {
					t.Errorf("after an outage: %v\n got %s\nwant %s", err, got, want)
				}
			})
		})
	}
}

// TestLoadsThatNeverEnd checks that waiting requests hold nothing up, and end at their deadlines.
func TestLoadsThatNeverEnd(t *testing.T) {
	withRemoteRig(t, func(t *testing.T, r *remoteRig) {
		view, member := r.newView(), r.newShareMember("share.auto.offset.reset", "earliest")
		r.fill(r.in, 1, 1, 10)
		r.offload()
		list := listRequest(r.in, 0, r.epochMs)
		list.Version, list.TimeoutMillis = 10, loadWaitMs
		requests := []kmsg.Request{waitingFetch(asking{topic: r.in}), waitingFetch(asking{topic: view}), member.request(), list}
		for range findsAtOnce + 1 {
			requests = append(requests, &records.Request{TimeoutMillis: loadWaitMs, Query: records.Query{Topic: "in", Value: []byte("eu")}})
		}
		began, clients := time.Now(), make([]*client, len(requests))
		for i, req := range requests {
			clients[i] = r.dial()
			clients[i].send(req)
			clients[i].send(r.produceRequest())
		}
		time.Sleep(time.Second)
		if got := int64(r.in.Partitions[0].LogEnd()) - r.end; got != int64(len(requests)) {
			t.Errorf("%d of %d connections were read after a waiting request", got, len(requests))
		}
		c := r.dial()
		both := flatFetch(ask[*kmsg.FetchResponse](c, waitingFetch(asking{topic: r.in}, asking{topic: r.in, partition: 1}), 17))
		if both[0].ErrorCode != 0 || len(both[0].RecordBatches) != 0 || len(both[1].RecordBatches) == 0 {
			t.Errorf("a remote and a local partition: %+v", both)
		}
		if a := c.find(records.Query{Topic: "in", Partitions: []int32{1}, Value: []byte("k0")}).Answer; len(a.Records) != 1 {
			t.Errorf("a local lookup: %+v", a)
		}
		if took := time.Since(began); took != time.Second {
			t.Errorf("local reads waited until %v", took)
		}

		for i, req := range requests {
			switch resp := clients[i].receive(req).(type) {
			case *kmsg.FetchResponse:
				if p := flatFetch(resp)[0]; p.ErrorCode != 0 || len(p.RecordBatches) > 0 || p.HighWatermark == 0 {
					t.Errorf("Fetch: %+v", p)
				}
			case *kmsg.ShareFetchResponse:
				if p := resp.Topics[0].Partitions[0]; p.ErrorCode != 0 || len(p.AcquiredRecords) > 0 {
					t.Errorf("ShareFetch: %+v", p)
				}
			case *kmsg.ListOffsetsResponse:
				wantCode(t, "ListOffsets", resp.Topics[0].Partitions[0].ErrorCode, kerr.RequestTimedOut)
			case *records.Response:
				if a := resp.Answer; a.Complete || !a.Unfinished || a.Next == "" || len(a.Records) != 2 {
					t.Errorf("a lookup that has searched only the local segment: %+v", a)
				}
			}
			if took := time.Since(began); took != loadWaitMs*time.Millisecond {
				t.Errorf("request %d ended after %v", i, took)
			}
		}

		c.send(list)
		synctest.Wait()
		r.broker.Drain()
		if c.receive(list); time.Since(began) != loadWaitMs*time.Millisecond {
			t.Error("a stopping broker waits for a load")
		}
	})
}

// TestDeadLettersOfRemoteRecords checks that a letter waits for its copy through a delay and an outage.
func TestDeadLettersOfRemoteRecords(t *testing.T) {
	withRemoteRig(t, func(t *testing.T, r *remoteRig) {
		letters := r.create("dlq.in", 1, "errors.deadletterqueue.group.enable", "true")
		m := r.newShareMember("share.auto.offset.reset", "earliest",
			"errors.deadletterqueue.topic.name", "dlq.in", "errors.deadletterqueue.copy.record.enable", "true")
		if _, err := r.acquire(m)(); err != nil {
			t.Fatal(err)
		}
		r.offload()
		const reject = 3
		req := m.request()
		req.MaxWaitMillis = 0
		for _, off := range []int64{1, 9} {
			p := &req.Topics[0].Partitions[0]
			p.AcknowledgementBatches = append(p.AcknowledgementBatches, kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{
				FirstOffset: off, LastOffset: off, AcknowledgeTypes: []int8{reject},
			})
		}
		wantCode(t, "reject", ask[*kmsg.ShareFetchResponse](m.client, req, 2).Topics[0].Partitions[0].AcknowledgeErrorCode, nil)
		time.Sleep(time.Second)
		r.storage.Finish(errors.New("outage"))
		time.Sleep(time.Second)
		if end := letters.Partitions[0].LogEnd(); end != 0 {
			t.Fatalf("%d letters were written without their records", end)
		}
		r.storage.Evict()
		var got []string
		r.run(nil, func() {
			for len(got) < 2 && !t.Failed() {
				p := flatFetch(ask[*kmsg.FetchResponse](m.client, waitingFetch(asking{topic: letters, offset: int64(len(got)), maxBytes: 1}), 17))[0]
				b, err := batch.First(p.RecordBatches)
				if err == nil {
					err = b.Each(1<<20, func(rec *batch.Record) (bool, error) {
						got = append(got, string(rec.Value))
						return true, nil
					})
				}
				if err != nil {
					t.Error(err)
				}
			}
		})
		if strings.Join(got, " ") != "1 9" {
			t.Errorf("letters %q, want copies of offsets 1 and 9", got)
		}
	})
}
