package backup

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/remote"
)

// copyWorkers is how many objects a restore copies at once.
const copyWorkers = 8

// topicCopy gives a new topic its own objects (R17). It writes nothing under the prefix of the source.
type topicCopy struct {
	s    *Service
	plan *topicPlan
	to   kafkaproto.TopicID
	// manifests are those of the plan, by partition.
	manifests map[int32]*bucket.Manifest
	// first is below the names that this attempt writes, and above those of earlier ones (R19).
	first bucket.Name

	mu            sync.Mutex
	pending       []sourceObject
	copied, total int64 // bytes
}

type sourceObject struct {
	bucket.Object
	partition int32
}

// newTopicCopy lists what is left to copy. An object keeps its name, so the copies of an earlier attempt count.
func (s *Service) newTopicCopy(ctx context.Context, p *topicPlan, state *meta.TopicRestore) (*topicCopy, error) {
	c := &topicCopy{s: s, plan: p, to: state.ID, manifests: make(map[int32]*bucket.Manifest)}
	c.first = bucket.Name{Term: state.Term - 1, Counter: uint64(state.Version) * firstRewritten}
	if err := c.readManifests(ctx); err != nil {
		return nil, err
	}
	copies, err := s.listUnder(ctx, topicPrefix(c.to))
	if err != nil {
		return nil, err
	}

	for _, index := range slices.Sorted(maps.Keys(c.manifests)) {
		found, have := p.found[index], copies[c.to][index]
		for _, o := range sourcesOf(c.manifests[index], found) {
			c.total += o.Size
			if have != nil && !have.lacks(o) {
				c.copied += o.Size
			} else {
				c.pending = append(c.pending, sourceObject{Object: o, partition: index})
			}
		}
	}
	return c, nil
}

// readManifests leaves out the partitions that start empty.
func (c *topicCopy) readManifests(ctx context.Context) error {
	var indexes []int32
	for index, seed := range c.plan.topics[0].Seeds {
		if seed.Manifest != "" && seed.End == c.plan.found[int32(index)].pointer.End {
			indexes = append(indexes, int32(index))
		}
	}

	return inParallel(ctx, manifestWorkers, indexes, func(index int32) (err error) {
		found := c.plan.found[index]
		m := found.replacement
		if m == nil {
			m, _, err = c.s.readManifest(ctx, bucket.Partition{Topic: c.plan.was.ID, Index: index}, found.newest)
		}

		c.mu.Lock()
		defer c.mu.Unlock()
		c.manifests[index] = m
		return err
	})
}

// sourcesOf returns the existing objects that a manifest and its patches need.
func sourcesOf(m *bucket.Manifest, found *stored) []bucket.Object {
	all := slices.Clone(m.Objects)
	for _, p := range found.patches {
		if p.source != nil {
			all = append(all, *p.source)
		}
	}
	return slices.DeleteFunc(all, func(o bucket.Object) bool { return o.Name == bucket.Name{} || found.lacks(o) })
}

// run starts copies for some time, and waits for them. It reports whether all objects are copied.
func (c *topicCopy) run(ctx context.Context, slice time.Duration) (done bool, failure error) {
	until := c.s.o.Clock.Steady() + slice
	next := func() (o sourceObject, ok bool) {
		c.mu.Lock()
		defer c.mu.Unlock()
		if len(c.pending) == 0 || failure != nil || c.s.o.Clock.Steady() >= until {
			return o, false
		}
		o, c.pending = c.pending[0], c.pending[1:]
		return o, true
	}

	task.Parallel(ctx, copyWorkers, func(int) {
		for o, ok := next(); ok; o, ok = next() {
			err := c.s.retry(ctx, func() error { return c.copyOne(ctx, o) })

			c.mu.Lock()
			if err == nil {
				c.copied += o.Size
			} else if failure == nil {
				failure = err
			}
			c.mu.Unlock()
		}
	})
	return failure == nil && len(c.pending) == 0, failure
}

// copyOne leaves out a corrupt object if the operator accepts that. The new topic then reports it as missing.
func (c *topicCopy) copyOne(ctx context.Context, o sourceObject) error {
	from, to := bucket.Partition{Topic: c.plan.was.ID, Index: o.partition}, bucket.Partition{Topic: c.to, Index: o.partition}
	err := remote.CopyObject(ctx, c.s.o.Paced, from, to, o.Object)
	if !kafkaproto.IsCorrupt(err) {
		return err
	}

	tp := kafkaproto.TopicPartition{Topic: c.plan.wish.topic, Partition: o.partition}
	subject := fmt.Sprintf("%s (offsets %s)", tp, offsetRange(o.Base, o.Next))
	if c.plan.found[o.partition].pointer.State != bucket.Tiered { // Its replicas must download every object.
		return blockedf("the object of %s is corrupt: %v; put it back, because a compacted topic cannot be restored in part", subject, err)
	}
	if !c.plan.wish.acceptLoss {
		return blockedf("the object of %s is corrupt: %v; put it back, or pass --accept-loss", subject, err)
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.plan.notes.lose("the records of corrupt objects, at which consumers stop", subject)
	return nil
}

func (c *topicCopy) progress() string {
	return fmt.Sprintf("copied %s of %s", wording.Bytes(c.copied), wording.Bytes(c.total))
}

// publish writes the manifests of the new topic, and returns its seeds.
func (c *topicCopy) publish(ctx context.Context) ([]meta.Seed, error) {
	seeds := slices.Clone(c.plan.topics[0].Seeds)
	for n := range seeds {
		seeds[n].Term = c.first.Term + 1
		seeds[n].Manifest, seeds[n].CRC = "", 0
	}

	return seeds, inParallel(ctx, stageWorkers, slices.Collect(maps.Keys(c.manifests)), func(index int32) error {
		found := c.plan.found[index]
		moved := *c.manifests[index]
		moved.Partition.Topic = c.to
		moved.State = found.pointer.State
		moved.WrittenMs = c.s.nowMs()

		last := c.first
		name := func() bucket.Name {
			last.Counter++
			return last
		}
		return c.s.retry(ctx, func() error {
			m, err := c.s.finishManifest(ctx, &moved, found.patches, name)
			if err != nil {
				return err
			}
			pointer, err := remote.PutManifest(ctx, c.s.watched(), m)
			seeds[index].Manifest, seeds[index].CRC = m.Name.String(), pointer.CRC
			return err
		})
	})
}
