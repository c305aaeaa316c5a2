package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/offsets"
	"github.com/sluicelog/sluice/cmd/sluice/ops/topics"
)

// InvalidRecordCauses lists the reasons for INVALID_RECORD, for when the broker's message is not known.
const InvalidRecordCauses = "the broker rejected the record; a compacted topic requires a key, a topic that validates schemas " +
	"requires records encoded with a schema of its subject, and a topic with order.strict=true requires an idempotent producer"

// PolicyCauses explains POLICY_VIOLATION if the broker's message is unknown.
const PolicyCauses = "the topic is read-only, or a limit on producers or topics is reached"

// Delivery selects how ProduceAll sends.
type Delivery struct {
	// DryRun only checks that the partitions exist, and that the topic accepts writes.
	DryRun bool
}

// Produce writes one record with ProduceAll.
func Produce(ctx context.Context, c *ops.Client, r *kgo.Record) error {
	return ProduceAll(ctx, c, []*kgo.Record{r}, Delivery{})
}

// ProduceAll writes records to one existing topic and sets their partitions and offsets. The partition -1 is chosen by
// key. A retry stores no record twice. The write is not atomic: an error lists the records that were written, and those that may have been.
func ProduceAll(ctx context.Context, c *ops.Client, all []*kgo.Record, d Delivery) error {
	topic := all[0].Topic
	details, err := c.Topics(ctx, topic)
	if err != nil {
		return err
	}
	for _, r := range all {
		if _, ok := details[0].Partitions[r.Partition]; !ok && r.Partition != -1 {
			return offsets.MissingPartition(topic, r.Partition)
		}
	}
	if d.DryRun {
		return checkWritable(ctx, c, topic)
	}
	opts := []kgo.Opt{kgo.ProducerLinger(0), kgo.MetadataMinAge(250 * time.Millisecond), kgo.RecordPartitioner(partitioner{})}
	var rejections Rejections
	if dial, ok := c.OptValue(kgo.Dialer).(Dial); ok {
		opts = append(opts, rejections.Dialer(dial))
	}
	producer, err := c.With(opts...)
	if err != nil {
		return err
	}
	defer producer.Close()

	// Before its first Metadata request a client asks its seed, which is the broker that keeps the released ids.
	// The producer retries other errors itself.
	if _, _, err := producer.ProducerID(ctx); errors.Is(err, kerr.ClusterAuthorizationFailed) {
		return ops.Explain("produce to "+topic, kerr.TopicAuthorizationFailed, "the Write permission is missing")
	}
	errs := send(ctx, producer.Client, all)
	if c.ReleaseProducer != nil && ctx.Err() == nil { // Otherwise a record may be in flight, and raise the epoch.
		if id, epoch, err := producer.ProducerID(ctx); err == nil {
			c.ReleaseProducer(id, epoch)
		}
	}

	first := slices.IndexFunc(errs, func(err error) bool { return err != nil })
	if first < 0 {
		return nil
	}
	var reason string // franz-go drops the broker's message
	switch ops.CodeOf(errs[first]) {
	case kerr.PolicyViolation:
		reason = cmp.Or(rejections.Reason(all[first], errs[first]), PolicyCauses)
	case kerr.InvalidRecord:
		reason = cmp.Or(rejections.Reason(all[first], errs[first]), InvalidRecordCauses)
	}
	err = ops.Explain("produce to "+topic, errs[first], reason)
	if len(all) == 1 && Rejected(errs[0]) {
		return err
	}
	return fmt.Errorf("%w; %s", err, outcomes(errs))
}

func checkWritable(ctx context.Context, c *ops.Client, topic string) error {
	guard, err := topics.LoadGuard(ctx, c, topic)
	if err != nil {
		return err
	}
	return guard.Check(topics.Writing)
}

// send returns the error of each record.
func send(ctx context.Context, producer *kgo.Client, all []*kgo.Record) []error {
	type ack struct {
		index int
		sent  *kgo.Record
		err   error
	}
	acks, errs, done := make(chan ack, len(all)), make([]error, len(all)), make([]bool, len(all))
	for i, r := range all {
		sent := *r // The producer keeps a record in flight after its context ends.
		producer.Produce(ctx, &sent, func(_ *kgo.Record, err error) { acks <- ack{i, &sent, err} })
	}
	for range all {
		select {
		case a := <-acks:
			*all[a.index], errs[a.index], done[a.index] = *a.sent, a.err, true
		case <-ctx.Done():
		}
	}
	for i := range errs {
		if !done[i] {
			errs[i] = ctx.Err()
		}
	}
	return errs
}

// Rejected reports whether an error means that the record was not written.
func Rejected(err error) bool {
	code, ok := errors.AsType[*kerr.Error](err)
	return ok && !code.Retriable && code != kerr.UnknownServerError
}

// outcomes lists the records by what has become of them.
func outcomes(errs []error) string {
	var written, unknown, notWritten []int
	for i, err := range errs {
		switch {
		case err == nil:
			written = append(written, i)
		case Rejected(err):
			notWritten = append(notWritten, i)
		default:
			unknown = append(unknown, i)
		}
	}
	if len(errs) == 1 {
		return "the record was not acknowledged, but may have been written"
	}
	return fmt.Sprintf("records written: %v; not written: %v; not acknowledged, but may have been written: %v", written, notWritten, unknown)
}

// partitioner keeps the partition of a record that has one. It places the others as Kafka's clients do.
type partitioner struct{ byKey kgo.TopicPartitioner }

// ForTopic implements kgo.Partitioner.
func (partitioner) ForTopic(topic string) kgo.TopicPartitioner {
	return partitioner{kgo.StickyKeyPartitioner(nil).ForTopic(topic)}
}

// RequiresConsistency implements kgo.TopicPartitioner.
func (p partitioner) RequiresConsistency(r *kgo.Record) bool {
	return r.Partition != -1 || p.byKey.RequiresConsistency(r)
}

// Partition implements kgo.TopicPartitioner.
func (p partitioner) Partition(r *kgo.Record, n int) int {
	if r.Partition != -1 {
		return int(r.Partition)
	}
	return p.byKey.Partition(r, n)
}
