package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// backgroundRow measures how long background work on one topic delays a waiting producer of another. Only Sluice runs it.
type backgroundRow struct {
	name                string
	brokers, partitions int
	megabytes           int // on each broker
	config              map[string]string
	// keyed fills the topic with records of which a tenth is superseded.
	keyed bool
	// missed leaves the topic empty, because prepare fills it while the last broker is down.
	missed bool
	// prepare, if set, runs after the measurement without the work.
	prepare func(*backgroundRun) error
	// work starts the background work and waits for its end.
	work func(*backgroundRun) error
}

var backgroundRows = []backgroundRow{
	{name: "a compaction", brokers: 1, partitions: 1, megabytes: 330, keyed: true, work: (*backgroundRun).compact,
		config: map[string]string{"segment.bytes": "315000000"}},
	{name: "retention", brokers: 1, partitions: 1, megabytes: 2200, work: (*backgroundRun).expire},
	{name: "a topic's deletion", brokers: 1, partitions: 300, megabytes: 1000, work: (*backgroundRun).deleteTopic},
	{name: "a rebuild", brokers: 3, partitions: 12, megabytes: 1000, prepare: (*backgroundRun).restartEmpty, work: (*backgroundRun).catchUp},
	{name: "a returning follower's backlog", brokers: 3, partitions: 12, megabytes: 380, missed: true,
		prepare: (*backgroundRun).restartBehind, work: (*backgroundRun).catchUp},
}

func (r backgroundRow) key() string {
	return fmt.Sprintf("background: %s of %d MB", r.name, r.megabytes)
}

// runBackground measures the rows whose names match.
func (s settings) runBackground(t *table, binary string, only *regexp.Regexp) (err error) {
	for _, row := range backgroundRows {
		if !only.MatchString(row.key()) {
			continue
		}
		s.volume.gigabytes = float64(row.megabytes*row.brokers) / 1e3
		var rows figureRows
		for range s.pairs {
			runErr := s.onNewVolumes(binary, row.brokers, false, func(stage *volumeStage, b *system) error {
				return (&backgroundRun{backgroundRow: row, stage: stage, b: b, rows: &rows}).measure()
			})
			if runErr != nil {
				err = errors.Join(err, fmt.Errorf("%s: %w", row.key(), runErr))
			}
		}
		for _, r := range rows {
			t.add(r.name, strict.name, "", r.line, r.figures)
		}
	}
	return err
}

type backgroundRun struct {
	backgroundRow
	stage  *volumeStage
	b      *system
	topic  string
	stored int64 // bytes of the topic on each broker, before the work
	rows   *figureRows
	// waiting is the producer's topic for the next measurement, if that exists already.
	waiting string
}

// afterWork is how long the producer continues, because a file system frees blocks after the deletion has returned.
const afterWork = 3 * time.Second

func (r *backgroundRun) measure() error {
	r.b.override(everySecond)
	r.b.override("log.cleaner.backoff.ms=500")
	if err := r.stage.volumes.unlimited(r.fill); err != nil {
		return err
	}
	without, err := r.longestWrite(func() error { return nil })
	if err != nil {
		return err
	}
	if r.prepare != nil {
		if err := r.prepare(r); err != nil {
			return err
		}
	}

	var took time.Duration
	during, err := r.longestWrite(func() error {
		began := time.Now()
		err := r.work(r)
		took = time.Since(began)
		return err
	})
	if err != nil {
		return err
	}
	r.rows.add(r.key(), line{what: "another topic's longest write, ms", format: "%.0f", less: true}.bound(200), 0, during.Seconds()*1e3)
	r.rows.add(r.key(), figure("the same without the work, ms", "%.0f"), 0, without.Seconds()*1e3)
	r.rows.add(r.key(), figure("the work, s", "%.1f"), 0, took.Seconds())
	return nil
}

func (r *backgroundRun) fill() (err error) {
	if _, err := r.b.start(); err != nil {
		return err
	}
	if r.topic, err = r.b.createTopic(r.partitions, r.config); err != nil {
		return err
	}
	if r.missed {
		return nil
	}
	o := r.stage.volume.load(r.b, volumeRow{partitions: r.partitions, kib: 256}, r.topic)
	o.Bytes = int64(r.megabytes) * 1e6
	if r.keyed {
		err = fillKeyed(o)
	} else {
		_, err = generate(o)
	}
	if err != nil {
		return err
	}
	if _, err := r.stage.settle(); err != nil {
		return err
	}
	r.stored, err = r.b.storedOnLast(r.topic)
	return err
}

// fillKeyed writes o.Bytes. Each tenth record has the key of the one before it.
func fillKeyed(o loadOptions) error {
	client, err := o.producer()
	if err != nil {
		return err
	}
	defer client.Close()

	values := o.values()
	first := kgo.AbortingFirstErrPromise(client)
	for i := range int(o.Bytes) / o.Size {
		key := strconv.Itoa(i - (i+1)/10)
		client.Produce(context.Background(), &kgo.Record{Key: []byte(key), Value: values[i%len(values)]}, first.Promise())
	}
	return first.Err()
}

func (r *backgroundRun) alter(key, value string) error {
	return r.b.administer(func(ctx context.Context, admin *kadm.Client) error {
		responses, err := admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: key, Value: &value}}, r.topic)
		if err != nil {
			return err
		}
		return responses[0].Err
	})
}

func (r *backgroundRun) compact() error {
	if err := r.alter("cleanup.policy", "compact"); err != nil {
		return err
	}
	return r.b.awaitStored(r.topic, func(bytes int64) bool { return bytes < r.stored })
}

func (r *backgroundRun) expire() error {
	if err := r.alter("retention.ms", "1"); err != nil {
		return err
	}
	return r.b.awaitStored(r.topic, func(bytes int64) bool { return bytes == 0 })
}

func (r *backgroundRun) deleteTopic() error {
	if err := r.b.deleteTopic(r.topic); err != nil {
		return err
	}
	return r.b.awaitRemoval(r.topic)
}

// restartEmpty begins the rebuild of the last broker. The producer's topic can only be created afterwards.
func (r *backgroundRun) restartEmpty() (err error) {
	if r.stored, err = r.b.emptyLast(r.stage, r.topic); err != nil {
		return err
	}
	return r.b.startLast()
}

// restartBehind stops the last broker, fills the topic, and starts the broker again. It creates the producer's topic first,
// because the catch-up could be over before a new topic has taken its first writes.
func (r *backgroundRun) restartBehind() error {
	client, topic, err := r.newWaitingProducer()
	if err != nil {
		return err
	}
	client.Close()
	r.waiting = topic
	if err := r.b.sluice("cluster", "wait", "--healthy"); err != nil {
		return err
	}

	r.stored = int64(r.megabytes) * 1e6
	backlog := loadOptions{Kind: "fill", Size: 1000, Records: r.stored / 1000, Linger: 5 * time.Millisecond, Topic: r.topic}
	backlog.Address = r.b.brokers[0].address
	last := r.b.brokers[r.brokers-1]
	last.signal(syscall.SIGTERM)
	last.reap()
	err = r.stage.volumes.unlimited(func() error {
		if _, err := generate(backlog); err != nil {
			return err
		}
		_, err := r.stage.settle()
		return err
	})
	if err != nil {
		return err
	}

	if err := r.b.startLast(); err != nil {
		return err
	}
	return r.b.awaitPartitions(r.waiting, r.brokers)
}

func (r *backgroundRun) catchUp() error { return r.b.awaitRebuild(r.topic, r.stored) }

// newWaitingProducer returns a producer of r.waiting, or of a new topic that has taken its first writes. The caller closes it.
func (r *backgroundRun) newWaitingProducer() (client *kgo.Client, topic string, err error) {
	o := loadOptions{Address: r.b.addresses(), Topic: cmp.Or(r.waiting, fmt.Sprint("waiting-", time.Now().UnixNano()))}
	client, err = o.producer(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(100*time.Millisecond))
	if err != nil || r.waiting != "" {
		return client, o.Topic, err
	}

	ctx, cancel := context.WithTimeout(context.Background(), senderTimeout)
	defer cancel()
	err = r.createOnEachBroker(o.Topic)
	for i := 0; err == nil && i < 20*r.brokers; i++ { // The first writes create files.
		err = writeAndWait(ctx, client, i%r.brokers)
	}
	if err != nil {
		client.Close()
		return nil, "", err
	}
	return client, o.Topic, nil
}

func writeAndWait(ctx context.Context, client *kgo.Client, partition int) error {
	return client.ProduceSync(ctx, &kgo.Record{Partition: int32(partition), Value: make([]byte, 200)}).FirstErr()
}

// longestWrite returns the longest wait of one producer on each broker, during some work and for afterWork.
func (r *backgroundRun) longestWrite(work func() error) (longest time.Duration, err error) {
	client, topic, err := r.newWaitingProducer()
	if err != nil {
		return 0, err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), senderTimeout)
	defer cancel()

	var producers sync.WaitGroup
	var ended atomic.Bool
	waits := make([]time.Duration, r.brokers)
	errs := make([]error, r.brokers)
	for i := range waits {
		producers.Go(func() {
			for !ended.Load() && errs[i] == nil {
				began := time.Now()
				errs[i] = writeAndWait(ctx, client, i)
				waits[i] = max(waits[i], time.Since(began))
				time.Sleep(probePause)
			}
		})
	}
	err = work()
	time.Sleep(afterWork)
	ended.Store(true)
	producers.Wait()
	return slices.Max(waits), errors.Join(err, errors.Join(errs...), r.b.deleteTopic(topic))
}

// createOnEachBroker creates a topic whose partition i has its only replica on broker i+1.
func (r *backgroundRun) createOnEachBroker(name string) error {
	topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1}
	for i := range int32(r.brokers) {
		topic.ReplicaAssignment = append(topic.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: i, Replicas: []int32{i + 1}})
	}
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics = append(req.Topics, topic)
	client, err := loadOptions{Address: r.b.addresses()}.newClient()
	if err != nil {
		return err
	}
	defer client.Close()

	resp, err := req.RequestWith(context.Background(), client)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.Topics[0].ErrorCode)
}
