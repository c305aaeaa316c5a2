package mirror

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
	"github.com/sluicelog/sluice/replica/engine"
)

const (
	// scanInterval is how often a copier looks for partitions whose leadership has changed.
	scanInterval = 200 * time.Millisecond
	// routeInterval is how often it reads the source's leaders and end offsets, and retries failed partitions.
	// Both intervals are pauses between steps, so distance cannot make them expire.
	routeInterval = time.Second
)

// route is the source leader of a partition.
type route struct {
	topicID       [16]byte
	broker, epoch int32
}

// task copies one partition, for one leader epoch and one version of the mirror.
type task struct {
	p      *engine.Partition
	epoch  kafkaproto.LeaderEpoch
	mirror *meta.Mirror

	// These belong to the fetcher of route.broker.
	cursor *cursor
	// settle must be committed before the next fetch, which limits the uncommitted data to two responses.
	settle kafkaproto.Offset
	// described is the source's policy, read at the cursor's first gap.
	described *compaction
	turn      turn
	writer    engine.Writer

	// copier.mu guards these. Only the copier sets route, and only the fetcher clears it.
	route   *route
	veto    error // why the copier wants the fetcher to give the task up
	horizon horizon
	// begun means that the copy has been at or above the source's log start, so it must not skip to a later one.
	begun bool
	// skipped is the last offsets that the source's acked retention deleted before they were copied.
	skipped bounds
	// emptyTo is an offset below which the copy has no record, so that its log start need not wait.
	emptyTo kafkaproto.Offset
	// copiedAt is when its fetcher last made progress for it or the task began, by the monotonic clock.
	copiedAt time.Duration
	progress
}

// progress is what the status shows of a task.
type progress struct {
	verified bool
	err      error
	source   bounds
	seenMs   int64 // when source.end was read; 0 if never
}

// copier assigns the mirrored partitions that this broker leads to one fetcher for each source broker.
type copier struct {
	r *runner

	mu       sync.Mutex
	tasks    map[*engine.Partition]*task
	fetchers map[int32]bool
	bytes    int64         // fetched since the start
	paidAt   time.Duration // when the throttle allows the next fetch, by the monotonic clock
	// roundTrip is the shortest recent response time of the source; 0 until it has responded.
	roundTrip time.Duration
}

func newCopier(r *runner) *copier { return &copier{r: r, fetchers: make(map[int32]bool)} }

func (c *copier) run(ctx context.Context) {
	for due := time.Duration(0); c.r.sleep(ctx, scanInterval); {
		img := c.r.image.Load()
		m := img.Mirror(c.r.name)
		if m == nil {
			continue
		}
		if tasks, added := c.scan(img, m); len(tasks) > 0 && (added || c.r.o.Clock.Steady() >= due) {
			c.refresh(ctx, img, m, tasks)
			due = c.r.o.Clock.Steady() + routeInterval
		}
	}
}

// scan updates the tasks and returns them, sorted by topic.
func (c *copier) scan(img *meta.Image, m *meta.Mirror) (tasks []*task, added bool) {
	led := c.r.ledPartitions(img, m.Name)
	c.mu.Lock()
	defer c.mu.Unlock()
	next := make(map[*engine.Partition]*task, len(led))
	for _, p := range led {
		t := c.tasks[p]
		if old, epoch := t, p.LeaderEpoch(); t == nil || t.epoch != epoch || t.mirror.Version != m.Version {
			t, added = &task{p: p, epoch: epoch, mirror: m, copiedAt: c.r.o.Clock.Steady()}, true
			if old != nil {
				t.source, t.seenMs, t.begun, t.skipped, t.emptyTo = old.source, old.seenMs, old.begun, old.skipped, old.emptyTo
				t.horizon = horizon{reached: old.horizon.reached, pending: slices.Clone(old.horizon.pending)}
			}
			if old != nil && old.mirror.Throttle != m.Throttle {
				c.paidAt = 0
			}
		}
		next[p], tasks = t, append(tasks, t)
	}
	c.tasks = next
	return tasks, added
}

// refresh routes the tasks that have no fetcher, and reads the source's end offsets.
func (c *copier) refresh(ctx context.Context, img *meta.Image, m *meta.Mirror, tasks []*task) {
	c.checkpoint(ctx, img, m, tasks) // first, so that a new copy has a checkpoint before it has records
	c.syncBegun(ctx, img, m, tasks)
	bounded, cancel := context.WithTimeout(ctx, 3*sourceTimeout)
	defer cancel()
	var names []string
	for _, t := range tasks {
		names = append(names, t.p.TP().Topic)
	}
	asked := c.r.o.Clock.Steady()
	topics, failure := c.r.source.catalog(bounded, m, slices.Compact(names))
	if failure == nil {
		c.observeRoundTrip(c.r.o.Clock.Steady() - asked)
	}
	var reachable []kafkaproto.TopicPartition
	for _, t := range tasks {
		tp := t.p.TP()
		to, err := topics.route(img.Mirrored(tp.Topic), tp.Partition)
		if failure != nil {
			err = failure
		}
		if err == nil {
			reachable = append(reachable, tp)
			err = c.r.require(m, acl.Write, acl.Topic(tp.Topic))
		}
		if m.State == mirrors.Active && stoppedReason(img, tp) == "" {
			c.assign(ctx, t, to, err)
		}
	}
	askedMs := clock.Stamp(c.r.o.Clock)
	ends, _ := c.r.source.offsets(bounded, highWatermark, reachable...) // the fetchers report failures
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, t := range tasks {
		if end, ok := ends[t.p.TP()]; ok {
			t.source.end, t.seenMs = end, clock.Stamp(c.r.o.Clock)
			t.horizon.observe(meta.MirrorCheckpoint{Offset: int64(end), TimeMs: askedMs, RetentionMs: compactionOf(t.p).retentionMs}, t.p.HighWatermark())
		}
	}
}

// observeRoundTrip follows a shorter response time at once. A longer one may be load or a handshake, so it counts slowly.
func (c *copier) observeRoundTrip(took time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.roundTrip > 0 {
		took = min(took, c.roundTrip+c.roundTrip/8)
	}
	c.roundTrip = took
}

// storeProgress submits one command for each topic in due, which set completes. The next refresh retries a failure.
func storeProgress[T any](ctx context.Context, r *runner, img *meta.Image, m *meta.Mirror, due map[string]T, set func(*meta.SyncMirror, T)) {
	ctx, cancel := context.WithTimeout(ctx, sourceTimeout)
	defer cancel()
	for topics := range slices.Chunk(slices.Sorted(maps.Keys(due)), perRequest) {
		inParallel(ctx, topics, func(topic string, _ *notes) {
			cmd := meta.SyncMirror{Mirror: m.Name, Version: m.Version, Topic: topic, LocalID: img.Topic(topic).ID}
			set(&cmd, due[topic])
			_, _ = r.submit(ctx, cmd)
		})
	}
}

func stoppedReason(img *meta.Image, tp kafkaproto.TopicPartition) string {
	return img.Mirrored(tp.Topic).Stopped[strconv.Itoa(int(tp.Partition))]
}

func (c catalog) route(link *meta.MirroredTopic, partition int32) (*route, error) {
	t, err := c.topic(link)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(t.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return p.Partition == partition })
	if i < 0 || t.Partitions[i].Leader < 0 {
		return nil, explain(kerr.LeaderNotAvailable)
	}
	return &route{t.TopicID, t.Partitions[i].Leader, t.Partitions[i].LeaderEpoch}, nil
}

// assign gives a task to a fetcher, or records why it cannot run.
func (c *copier) assign(ctx context.Context, t *task, to *route, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case t.route != nil:
		if t.veto = nil; isStop(err) {
			t.veto = err
		} else if err == nil && *to != *t.route {
			t.veto = explain(kerr.NotLeaderForPartition)
		}
	case err != nil:
		c.failLocked(t, err)
	default:
		if t.route = to; !c.fetchers[to.broker] {
			c.fetchers[to.broker] = true
			c.r.o.Tasks.Go(func(context.Context) { c.fetchFrom(ctx, to.broker) })
		}
	}
}

func isStop(err error) bool { return errors.As(err, new(*stopError)) }

// failLocked takes a task from its fetcher. The next fetcher starts with a new cursor (M2).
func (c *copier) failLocked(t *task, err error) {
	if isStop(err) && (t.err == nil || t.err.Error() != err.Error()) {
		c.r.log.Warn("a mirrored partition stopped copying; see sluice mirror status", "partition", t.p.TP().String(), "error", err)
	}
	t.route, t.cursor, t.veto, t.verified, t.err = nil, nil, nil, false, err
}

func (c *copier) progressOf(p *engine.Partition, m *meta.Mirror) progress {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch t := c.tasks[p]; {
	case t == nil:
		return progress{}
	case t.mirror.Version != m.Version:
		return progress{source: t.source, seenMs: t.seenMs}
	default:
		return t.progress
	}
}

// status describes a partition that this broker leads.
func (c *copier) status(img *meta.Image, m *meta.Mirror, p *engine.Partition) mirrors.Partition {
	row, at := unknownPartition(p.TP()), c.progressOf(p, m)
	row.Leader, row.End = int32(c.r.o.Controller.NodeID()), int64(p.HighWatermark())
	if at.seenMs > 0 {
		row.SourceEnd, row.SeenMs, row.Lag = int64(at.source.end), at.seenMs, max(int64(at.source.end)-row.End, 0)
	}
	switch row.Reason = stoppedReason(img, p.TP()); {
	case row.Reason != "":
		row.State = mirrors.Stopped
	case m.State != mirrors.Active:
		row.State = mirrors.Idle
	case isStop(at.err):
		row.State, row.Reason = mirrors.Stopped, textOf(at.err)
	case at.err != nil:
		row.State, row.Reason = mirrors.Retrying, textOf(at.err)
	case at.verified:
		row.State = mirrors.Copying
	}
	return row
}

func unknownPartition(tp kafkaproto.TopicPartition) mirrors.Partition {
	return mirrors.Partition{
		Topic: tp.Topic, Partition: tp.Partition, State: mirrors.Starting, Reason: "no leader has reported",
		Leader: -1, End: -1, SourceEnd: -1, Lag: -1, SeenMs: -1,
	}
}
