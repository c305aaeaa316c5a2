//go:build synctests

package distance

import (
	"context"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/broker/api"
	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/tier"
)

// The topics of TestResponsesNeverGoBack. Each has one partition.
const (
	busy   = "busy"   // is written and trimmed; also a group that commits, and a transactional id
	moving = "moving" // changes its leader
	idle   = "idle"   // changes a setting
)

// seeking is a share group whose start offset follows the writes to busy.
const seeking = "seeking"

const (
	lanes = 128
	// repeats is how often the pairs that show state are sent again. A change falls into only some of them.
	repeats = 3
	// bumpingSeed selects a script with recent versions, whose Produce responses name leaders.
	bumpingSeed = 2
)

// TestResponsesNeverGoBack pipelines every ordered pair of probes, alone and behind a waiting Fetch, while other clients change
// the state. No response of a connection may show a lower value than an earlier one.
func TestResponsesNeverGoBack(t *testing.T) {
	all, specific := probesOfEveryAPI(t)
	for seed := range tier.Of(t, 1, 1).Seeds() {
		bubble.Test(t, func(t *testing.T) {
			w := newChangingCluster(t)
			ctx, stop := context.WithCancel(t.Context())
			var others sync.WaitGroup
			w.change(ctx, &others)

			pipelines := append(pairsOf(all), slices.Repeat(pairsOf(specific), repeats)...)
			rand.New(rand.NewPCG(seed, 0)).Shuffle(len(pipelines), reflect.Swapper(pipelines))
			w.send(pipelines)
			stop()
			others.Wait()

			for _, what := range []string{
				"end", "log end", "stable offset", "log start", "newest record", "leader epoch", "committed offset", "generation",
				"member epoch", "producer epoch", "last write", "setting", "share start offset", "streams member epoch",
			} {
				if n := w.rises[what]; n < lanes && !t.Failed() {
					t.Errorf("seed %d: the %s rose only %d times, so it was hardly tested", seed, what, n)
				}
			}
		})
	}
}

// probesOfEveryAPI returns all probes, and those that are not empty requests.
func probesOfEveryAPI(t *testing.T) (all, specific []probe) {
	for _, row := range api.Supported {
		some, listed := probes[row.Name]
		if !listed {
			t.Fatalf("%s has no entry in probes: add one that reads the state that its responses show", row.Name)
		}

		specific = append(specific, some...)
		if some == nil {
			empty := kmsg.RequestForKey(row.Key)
			empty.SetVersion(row.Min)
			some = []probe{fixed(empty)}
		}
		all = append(all, some...)
	}
	return all, specific
}

func pairsOf(all []probe) (pipelines [][]probe) {
	for _, first := range all {
		for _, second := range all {
			pipelines = append(pipelines, []probe{first, second}, []probe{fetchBusy(probeWaitMs), first, second})
		}
	}
	return pipelines
}

// changingCluster is three brokers whose clients keep raising every value that the probes read.
type changingCluster struct {
	*site.Site
	ids       map[string][16]byte
	busyEpoch int32

	written     atomic.Int64 // a recent offset of busy
	movingEpoch atomic.Int32 // a recent leader epoch of moving

	mu    sync.Mutex
	rises map[string]int // how often a connection has seen a kind of value rise
}

func newChangingCluster(t *testing.T) *changingCluster {
	s := startWithCoordinatorsOnBroker1(t, "group.initial.rebalance.delay.ms=0", "share.coordinator.state.topic.num.partitions=1",
		"group.consumer.assignment.interval.ms=0", "group.share.assignment.interval.ms=0",
		"group.streams.assignment.interval.ms=0", "group.streams.initial.rebalance.delay.ms=0")
	w := &changingCluster{Site: s, ids: map[string][16]byte{}, rises: map[string]int{}}

	c := dialBroker1(s)
	s.Must(c.mustSucceed(createTopic(busy, 1, 2, 3), createTopic(moving, 1, 2, 3), createTopic(idle, 1, 2, 3)))
	s.Healthy()

	responses, err := c.exchange(&kmsg.MetadataRequest{Version: 12})
	s.Must(err)
	for _, topic := range responses[0].(*kmsg.MetadataResponse).Topics {
		w.ids[*topic.Topic] = topic.TopicID
		if *topic.Topic == busy {
			w.busyEpoch = topic.Partitions[0].LeaderEpoch
		}
	}
	return w
}

// change starts the other clients.
func (w *changingCluster) change(ctx context.Context, wg *sync.WaitGroup) {
	repeat := func(step func(c wire, n int64) error) {
		c := dialBroker1(w.Site)
		wg.Go(func() {
			for n := int64(1); ctx.Err() == nil; n++ {
				if err := step(c, n); err != nil && ctx.Err() == nil {
					w.T.Errorf("another client: %v", err)
					return
				}
			}
		})
	}

	writer := newScript("writer", bumpingSeed)
	repeat(func(c wire, _ int64) error {
		responses, err := c.exchange(writer.write(busy, batch.BuilderOptions{}))
		if err == nil {
			w.written.Store(responses[0].(*kmsg.ProduceResponse).Topics[0].Partitions[0].BaseOffset)
		}
		return err
	})

	var recent []int64 // The trim follows the writes at a distance, so that waiting fetches stay in range.
	repeat(func(c wire, _ int64) error {
		time.Sleep(scriptRoundTrip)
		recent = append(recent, w.written.Load())
		return c.mustSucceed(trim(recent[max(len(recent)-8, 0)]))
	})

	producer := w.Connect(kgo.TransactionalID(busy), kgo.DefaultProduceTopic(busy))
	repeat(func(wire, int64) error {
		if err := producer.BeginTransaction(); err != nil {
			return err
		}
		if err := producer.ProduceSync(ctx, &kgo.Record{Key: []byte(busy)}).FirstErr(); err != nil {
			return err
		}
		return producer.EndTransaction(ctx, kgo.TryCommit)
	})

	repeat(func(c wire, n int64) error { return c.mustSucceed(commitBusy(busy, n)) })
	repeat(func(c wire, _ int64) error {
		time.Sleep(scriptRoundTrip)
		_, err := c.exchange(&kmsg.AlterShareGroupOffsetsRequest{GroupID: seeking, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{{
			Topic: busy, Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: w.written.Load()}},
		}}})
		return err
	})
	repeat(func(c wire, n int64) error {
		return c.mustSucceed(&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: idle,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "retention.ms", Value: new(fmt.Sprint(1e9 + n))}},
		}}})
	})
	repeat(func(_ wire, n int64) error {
		return w.Try(fmt.Sprintf("partition leader %s/0 %d", moving, n%3+1)).Err()
	})
	repeat(func(c wire, _ int64) error {
		time.Sleep(scriptRoundTrip)
		responses, err := c.exchange(&kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{{Topic: new(moving)}}})
		if err == nil {
			w.movingEpoch.Store(responses[0].(*kmsg.MetadataResponse).Topics[0].Partitions[0].LeaderEpoch)
		}
		return err
	})
}

// send spreads pipelines over the lanes, and returns when all have their responses.
func (w *changingCluster) send(pipelines [][]probe) {
	var wg sync.WaitGroup
	for i, share := range slices.Collect(slices.Chunk(pipelines, len(pipelines)/lanes+1)) {
		c := dialBroker1(w.Site)
		l := &lane{changingCluster: w, script: newScript(fmt.Sprint("lane", i), bumpingSeed), highest: map[fact]sighting{}}
		wg.Go(func() {
			if err := l.startProducer(c); err != nil {
				w.T.Errorf("InitProducerId: %v", err)
				return
			}

			for _, pipeline := range share {
				if err := l.send(c, pipeline); err != nil {
					w.T.Errorf("%v: %v", l.pipeline, err)
				}
				if w.T.Failed() {
					return
				}
			}
		})
	}
	wg.Wait()
}

// lane is one connection, with groups of its own.
type lane struct {
	*changingCluster
	*script
	counter int64

	highest  map[fact]sighting
	pipeline []string // the APIs of the requests under way
	reading  int      // the index of the response that is being read
}

// fact is a value that only rises, such as the end of a topic.
type fact struct{ what, of string }

type sighting struct {
	value int64
	api   string
}

func (l *lane) next() int64 {
	l.counter++
	return l.counter
}

func (l *lane) startProducer(c wire) error {
	responses, err := c.exchange(l.initProducer())
	if err != nil {
		return err
	}

	resp := responses[0].(*kmsg.InitProducerIDResponse)
	l.producer = resp.ProducerID
	l.epoch = resp.ProducerEpoch
	return kerr.ErrorForCode(resp.ErrorCode)
}

func (l *lane) send(c wire, pipeline []probe) error {
	var requests []kmsg.Request
	var readers []func(kmsg.Response)
	l.pipeline = nil
	for _, p := range pipeline {
		req, read := p(l)
		requests = append(requests, req)
		readers = append(readers, read)
		l.pipeline = append(l.pipeline, fmt.Sprintf("%T", req))
	}

	responses, err := c.exchange(requests...)
	for i, resp := range responses {
		l.reading = i
		readers[i](resp)
	}
	return err
}

// shows takes the current value of a fact. A negative value means that the response does not have it.
func (l *lane) shows(what, of string, value int64) {
	l.bounds(what, of, value)
	l.implies(what, of, value)
}

// bounds takes a value that the fact cannot have exceeded.
func (l *lane) bounds(what, of string, value int64) {
	if earlier := l.highest[fact{what, of}]; value >= 0 && value < earlier.value {
		l.T.Errorf("response %d of %v shows %d as the %s of %s, after %d from %s", l.reading+1, l.pipeline, value, what, of, earlier.value, earlier.api)
	}
}

// implies takes a value that the fact has reached.
func (l *lane) implies(what, of string, value int64) {
	earlier, seen := l.highest[fact{what, of}]
	if value <= earlier.value {
		return
	}

	l.highest[fact{what, of}] = sighting{value: value, api: l.pipeline[l.reading]}
	if seen {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.rises[what]++
	}
}

func trim(offset int64) kmsg.Request {
	return &kmsg.DeleteRecordsRequest{TimeoutMillis: timeoutMs, Topics: []kmsg.DeleteRecordsRequestTopic{{
		Topic: busy, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: offset}},
	}}}
}

func commitBusy(group string, offset int64) kmsg.Request {
	return &kmsg.OffsetCommitRequest{Version: 5, Group: group, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{{
		Topic: busy, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset}},
	}}}
}
