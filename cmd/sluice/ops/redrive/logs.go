package redrive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/retry"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
)

const (
	fetchBytes = 256 << 10
	// maxWindows is the number of fetch responses kept, because consecutive dead letters are often neighbours.
	maxWindows = 16
)

// topic is what redrive needs to know of a topic.
type topic struct {
	id      kafkaproto.TopicID
	leaders map[int32]int32 // by partition
}

// window is the records of one partition in the offsets [from, next).
type window struct {
	topic      string
	partition  int32
	from, next int64
	records    []*kgo.Record
}

// logs reads records at exact offsets. A consumer would not report where a gap from compaction ends.
type logs struct {
	cl      *kgo.Client
	topics  map[string]topic
	limits  map[string]topicLimits
	windows []window
}

func newLogs(cl *kgo.Client) *logs {
	return &logs{cl: cl, topics: make(map[string]topic), limits: make(map[string]topicLimits)}
}

// topic returns cached metadata. A missing topic is ErrUnrecoverable.
func (l *logs) topic(ctx context.Context, name string) (topic, error) {
	if t, ok := l.topics[name]; ok {
		return t, nil
	}
	req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}}
	return retry.Value(ctx, func() (topic, error) {
		resp, err := req.RequestWith(ctx, l.cl)
		if err != nil {
			return topic{}, err
		}
		t := topic{leaders: make(map[int32]int32)}
		for _, found := range resp.Topics {
			switch err := kerr.ErrorForCode(found.ErrorCode); {
			case errors.Is(err, kerr.UnknownTopicOrPartition), errors.Is(err, kerr.InvalidTopicException):
				return t, fmt.Errorf("%w: topic %.260q does not exist", ErrUnrecoverable, name)
			case err != nil:
				return t, fmt.Errorf("topic %s: %w", name, err)
			}
			t.id = found.TopicID
			for _, p := range found.Partitions {
				t.leaders[p.Partition] = p.Leader
			}
		}
		l.topics[name] = t
		return t, nil
	})
}

// topicLimits is the settings that restrict writes to a topic.
type topicLimits struct {
	viewSource    string
	sourceIDs     string // the value of mirrors.SourceIDsKey
	maxBatchBytes int
}

// writable returns the topic that takes the records for name, which for a view is its source, and its
// max.message.bytes. Without the right to read settings it assumes a plain topic with the default.
func (l *logs) writable(ctx context.Context, name string) (target string, maxBatchBytes int, err error) {
	limits, ok := l.limits[name]
	if !ok {
		found, err := retry.Value(ctx, func() (kadm.ResourceConfigs, error) {
			return kadm.NewClient(l.cl).DescribeTopicConfigs(ctx, name)
		})
		if err != nil && !errors.Is(err, kerr.TopicAuthorizationFailed) {
			return "", 0, fmt.Errorf("settings of topic %s: %w", name, err)
		}
		for _, resource := range found {
			for _, setting := range resource.Configs {
				switch setting.Key {
				case config.ViewSource:
					limits.viewSource = setting.MaybeValue()
				case mirrors.SourceIDsKey:
					limits.sourceIDs = setting.MaybeValue()
				case "max.message.bytes":
					limits.maxBatchBytes, _ = strconv.Atoi(setting.MaybeValue()) // the broker has validated it
				}
			}
		}
		l.limits[name] = limits
	}
	if limits.viewSource != "" {
		return l.writable(ctx, limits.viewSource)
	}
	return name, cmp.Or(limits.maxBatchBytes, 1<<20), nil
}

// fetch reads from an offset. The window is empty at the end of the log.
func (l *logs) fetch(ctx context.Context, name string, partition int32, offset int64) (window, error) {
	return retry.Value(ctx, func() (window, error) {
		w, err := l.fetchOnce(ctx, name, partition, offset)
		if retry.Retriable(err) {
			delete(l.topics, name)
		}
		return w, err
	})
}

func (l *logs) fetchOnce(ctx context.Context, name string, partition int32, offset int64) (window, error) {
	w := window{topic: name, partition: partition, from: offset, next: offset}
	t, err := l.topic(ctx, name)
	if err != nil {
		return w, err
	}
	if t.leaders[partition] < 0 {
		return w, kerr.LeaderNotAvailable
	}
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = partition, offset, fetchBytes
	req := kmsg.NewPtrFetchRequest()
	req.ReplicaID, req.MaxBytes = -1, fetchBytes
	req.Topics = []kmsg.FetchRequestTopic{{Topic: name, TopicID: t.id, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	resp, err := req.RequestWith(ctx, l.cl.Broker(int(t.leaders[partition])))
	if err != nil { // includes a broker that the client no longer knows
		return w, fmt.Errorf("%w: %w", kerr.LeaderNotAvailable, err)
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return w, cmp.Or(kerr.ErrorForCode(resp.ErrorCode), errors.New("the Fetch response lacks the partition"))
	}
	if resp.Topics[0].Partitions[0].LogStartOffset > offset { // under acked retention, the broker may skip to the log start
		return w, kerr.OffsetOutOfRange
	}
	got, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: offset, Topic: name, Partition: partition},
		&resp.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
	if got.Err == nil && next <= offset && offset < got.HighWatermark {
		return w, ops.Explain("fetch", kerr.OffsetNotAvailable, "the broker is still scanning a view or waiting for object storage")
	}
	if errors.Is(got.Err, kerr.KafkaStorageError) {
		return w, ops.Explain("fetch", got.Err, ops.Unreadable(got.Err))
	}
	noteMarks(got.Records, resp.Topics[0].Partitions[0].RecordBatches)
	w.records, w.next = got.Records, next
	return w, got.Err
}

// original reads the record that a dead letter refers to.
func (l *logs) original(ctx context.Context, o origin) (*kgo.Record, error) {
	t, err := l.topic(ctx, o.topic)
	if err != nil {
		return nil, err
	}
	same := o.topicID == "" || o.topicID == t.id.String()
	if !same { // a mirror or a restore keeps offsets, but not topic ids
		stored, _, err := l.writable(ctx, o.topic)
		if err != nil {
			return nil, err
		}
		same = mirrors.HasSourceRecord(l.limits[stored].sourceIDs, o.topicID, o.partition, o.offset)
	}
	if _, ok := t.leaders[o.partition]; !ok || !same {
		return nil, fmt.Errorf("%w: the dead letter has no copy, and topic %s was deleted and created again; if it was mirrored or restored, "+
			"redrive needs DescribeConfigs on it and a promotion or restore that copied the record", ErrUnrecoverable, o.topic)
	}
	i := slices.IndexFunc(l.windows, func(w window) bool {
		return w.topic == o.topic && w.partition == o.partition && w.from <= o.offset && o.offset < w.next
	})
	if i < 0 {
		w, err := l.fetch(ctx, o.topic, o.partition, o.offset)
		if err != nil && !errors.Is(err, kerr.OffsetOutOfRange) {
			return nil, fmt.Errorf("read %s: %w", o, err)
		}
		i, l.windows = 0, slices.Insert(l.windows[:min(len(l.windows), maxWindows-1)], 0, w)
	}
	records := l.windows[i].records
	at, found := slices.BinarySearchFunc(records, o.offset, func(r *kgo.Record, offset int64) int {
		return cmp.Compare(r.Offset, offset)
	})
	if !found {
		return nil, fmt.Errorf("%w: the dead letter has no copy, and retention or compaction has removed %s", ErrUnrecoverable, o)
	}
	if o.epoch != "" && o.topicID == t.id.String() && o.epoch != strconv.Itoa(int(records[at].LeaderEpoch)) { // a mirror changes epochs
		return nil, fmt.Errorf("%w: the dead letter has no copy, and the log has lost %s and given its offset to another record", ErrUnrecoverable, o)
	}
	return records[at], nil
}
