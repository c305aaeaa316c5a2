package changelog

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/replica/engine"
)

// publisher is what the leader of meta.SchemasTopic has written. It holds only while the log starts and ends where it
// left it: a client may have created the topic with retention.
type publisher struct {
	partition *engine.Partition
	epoch     kafkaproto.LeaderEpoch
	start     kafkaproto.Offset
	end       kafkaproto.Offset
	state     *meta.Schemas
}

func (s *Service) publish(ctx context.Context, img *meta.Image) error {
	t := img.Topic(meta.SchemasTopic)
	if ids, _, _ := img.Schemas().Size(); t == nil && ids == 0 || img.Mirrored(meta.SchemasTopic) != nil || Following(img, s.env.Config) == meta.SchemasTopic {
		return nil
	}
	if t == nil {
		return s.createTopic(ctx, img)
	}
	if t.IsView() {
		return fmt.Errorf("%s is a view, so a standby gets no schemas: delete it", t.Name)
	}
	p, last := led(s.env.Engine, t), s.publisher
	if s.publisher = (publisher{}); p == nil {
		return nil
	}
	next := publisher{p, p.Leadership().Epoch, p.LogStart(), p.LogEnd(), img.Schemas()}
	if next == last {
		s.publisher = last
		return nil
	}
	log, err := coord.OnPartition(p)
	w := &writer{ctx: ctx, log: log, nowMs: clock.Stamp(s.env.Clock), end: next.end, builder: batch.NewBuilder(batch.BuilderOptions{})}
	switch {
	case err != nil || p.HighWatermark() < next.end:
		return nil // not the leader any more, or not yet
	case last.partition == p && last.epoch == next.epoch && last.start == next.start && last.end == next.end:
		changes(last.state, next.state, w.add)
	default:
		// This broker's image may lag behind the one that the previous leader published.
		if err := task.AwaitErr(ctx, s.env.Controller.Refresh); err != nil {
			return err
		}
		next.state = s.image.Load().Schemas()
		w.reconcile(p, next.state)
	}
	if w.flush(); w.err != nil {
		return fmt.Errorf("write to topic %s: %w", t.Name, w.err)
	}
	next.end = w.end
	s.publisher = next
	return nil
}

func (s *Service) createTopic(ctx context.Context, img *meta.Image) error {
	const maxReplicas = 3
	topic := meta.NewTopic{
		Name: meta.SchemasTopic, Partitions: 1, Replication: int16(min(len(img.Brokers()), maxReplicas)),
		Config: []meta.ConfigValue{
			{Name: "cleanup.policy", Value: new("compact")},
			{Name: "max.message.bytes", Value: new(fmt.Sprint(8 << 20))}, // a schema of 1 MiB, with its escapes
			{Name: "segment.bytes", Value: new(fmt.Sprint(64 << 20))},
		},
	}
	err := task.AwaitErr(ctx, func(done func(error)) {
		s.env.Controller.Submit(meta.CreateTopics{Internal: true, Topics: []meta.NewTopic{topic}}, func(result meta.Result, err error) {
			if created, ok := result.(meta.CreateTopicsResult); ok && err == nil {
				err = created.Topics[0].Err
			}
			done(err)
		})
	})
	if err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
		return fmt.Errorf("create topic %s: %w", topic.Name, err)
	}
	return nil
}

// writer appends records in batches, and keeps the first error.
type writer struct {
	ctx     context.Context
	log     coord.Log
	nowMs   int64
	builder *batch.Builder
	end     kafkaproto.Offset
	err     error
}

func (w *writer) add(r record) bool {
	if w.builder.Size()+len(r.value) > stepBytes {
		w.flush()
	}
	w.builder.Add(batch.Record{Timestamp: w.nowMs, Key: r.key, Value: r.value})
	return w.err == nil
}

func (w *writer) flush() {
	if w.err != nil || w.builder.Len() == 0 {
		return
	}
	b, err := w.builder.Build()
	if w.builder = batch.NewBuilder(batch.BuilderOptions{}); err == nil {
		w.end, err = w.log.Append(b, w.nowMs, false)
	}
	if w.err = err; err == nil {
		w.err = task.AwaitErr(w.ctx, func(done func(error)) { w.log.WhenCommitted(w.end, done) })
	}
}

// reconcile writes the records that make the topic equal to a state (L3). It leaves the schemas that the state has
// never had (L5).
func (w *writer) reconcile(p *engine.Partition, state *meta.Schemas) {
	type content struct {
		sum  [sha256.Size]byte
		lost bool
	}
	stored := make(map[string]content)
	for at := p.LogStart(); at < w.end; {
		records, next, err := read(p, at)
		if w.err = errors.Join(err, w.ctx.Err()); w.err == nil && next == at {
			w.err = fmt.Errorf("the log cannot be read past offset %d", at)
		}
		if at = next; w.err != nil {
			return
		}
		for _, r := range records {
			if stored[string(r.key)] = (content{sha256.Sum256(r.value), isLost(state, r)}); r.value == nil {
				delete(stored, string(r.key))
			}
		}
	}
	changes(meta.Empty().Schemas(), state, func(r record) bool {
		unchanged := stored[string(r.key)].sum == sha256.Sum256(r.value)
		delete(stored, string(r.key))
		return unchanged || w.add(r)
	})
	for _, key := range slices.Sorted(maps.Keys(stored)) {
		if !stored[key].lost && !w.add(record{key: []byte(key)}) {
			return
		}
	}
}

// isLost reports whether a record has a schema whose id is not bound. A deleted schema's id stays bound.
func isLost(state *meta.Schemas, r record) bool {
	var value struct {
		meta.SubjectVersion
		HiddenIn string `json:"context"`
	}
	return decode(r.value, &value) == nil && value.ID > 0 && state.Bound(cmp.Or(value.HiddenIn, value.Context()), value.ID) == nil
}
