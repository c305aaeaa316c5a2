package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	async "github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/kafkaproto/units"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/replica/engine"
)

const (
	// fetchWaitMillis runs on the source, so distance does not shorten it.
	fetchWaitMillis = 250
	// fetchBudget is shared by the fetchers of a mirror. Each may request at least partitionBytes, and more from a
	// distant source (window.go).
	fetchBudget    = 6 << 20
	partitionBytes = 1 << 20
	// commitWait is how long a partition that is slow to commit delays the others of its fetcher. A slower
	// commit fails nothing: the partition joins a later fetch.
	commitWait = 100 * time.Millisecond
	// fetchByID is the first version of Fetch that names topics by id.
	fetchByID = 13
)

// fetchFrom fetches from one source broker until no task is routed there. Each round writes one response while it
// fetches the next. Only between rounds does a cursor open or advance, or a task leave the fetcher.
func (c *copier) fetchFrom(ctx context.Context, broker int32) {
	w := window{writable: firstWritable}
	defer c.r.windows.grant(&w, 0)

	var accepted []*delivery
	for round := 1; ctx.Err() == nil; round++ {
		tasks, budget, delay := c.tasksOf(broker, &w)
		if len(tasks) == 0 {
			return
		}

		accepted = deliveriesOf(tasks, accepted)
		routed := len(tasks)
		tasks = slices.DeleteFunc(tasks, func(t *task) bool { return !c.open(ctx, t) })
		plan := fetchPlan{broker: broker, tasks: tasks, budget: budget, delay: delay, partial: len(tasks) < routed}
		resp := c.writeAndFetch(ctx, accepted, plan, &w)

		failed := make(map[*task]bool)
		for _, d := range accepted {
			if d.err != nil {
				failed[d.task] = true
				c.fail(ctx, d.task, d.err)
			}
		}

		resp.tasks = slices.DeleteFunc(resp.tasks, func(t *task) bool { return failed[t] })
		accepted = c.accept(ctx, resp, round)
	}
}

// writeAndFetch writes the last response and returns the next, which has no tasks if no request was due.
func (c *copier) writeAndFetch(ctx context.Context, accepted []*delivery, plan fetchPlan, w *window) (resp response) {
	// The request may wait for as long as the writes take, and for commitWait more.
	patient, cancel := context.WithCancel(ctx)
	defer cancel()

	steps := []func(){
		func() {
			began := c.r.o.Clock.Steady()
			c.deliver(ctx, accepted)
			w.observeWrites(bytesOf(accepted), c.r.o.Clock.Steady()-began)

			c.r.sleep(patient, commitWait)
			cancel()
		},
		func() {
			ready := c.awaitReady(patient, plan, accepted)
			cancel()
			if len(ready) > 0 {
				orderByTurn(ready)
				plan.tasks, plan.partial = ready, plan.partial || len(ready) < len(plan.tasks)
				resp = c.fetch(ctx, plan, w)
			}
		},
	}
	async.Parallel(ctx, len(steps), func(i int) { steps[i]() })
	return resp
}

// awaitReady waits for the throttle and for commits, and returns the tasks that can take another response.
func (c *copier) awaitReady(ctx context.Context, plan fetchPlan, accepted []*delivery) []*task {
	if plan.delay > 0 && !c.r.sleep(ctx, plan.delay) {
		return nil
	}

	unsettled := func(t *task) bool { return t.p.HighWatermark() < t.settle }
	for _, d := range accepted {
		if t := d.task; unsettled(t) && !c.commitsSlowly(t.p) {
			_ = awaitCommit(ctx, t.p, t.settle) // A partition that is still behind joins a later fetch.
		}
	}

	for {
		ready := slices.DeleteFunc(slices.Clone(plan.tasks), unsettled)
		if len(ready) > 0 || !c.r.sleep(ctx, commitWait/10) {
			return ready
		}
	}
}

// fetchPlan is one request of a fetcher.
type fetchPlan struct {
	broker int32
	tasks  []*task
	budget int32
	// delay is how long the throttle holds the request back.
	delay time.Duration
	// partial means that a task is left out until its commit or download has finished.
	partial bool
}

// tasksOf returns the tasks of a fetcher, how many bytes it may request and how long the throttle delays it. If there
// is no task, the fetcher must end.
func (c *copier) tasksOf(broker int32, w *window) (tasks []*task, budget int32, delay time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, t := range c.tasks {
		switch {
		case t.route == nil || t.route.broker != broker:
		case t.veto != nil:
			c.failLocked(t, t.veto)
		default:
			tasks = append(tasks, t)
		}
	}
	if len(tasks) == 0 {
		delete(c.fetchers, broker)
		return nil, 0, 0
	}
	slices.SortFunc(tasks, func(a, b *task) int {
		return cmp.Or(cmp.Compare(a.p.TP().Topic, b.p.TP().Topic), cmp.Compare(a.p.TP().Partition, b.p.TP().Partition))
	})

	usual := int64(max(fetchBudget/len(c.fetchers), partitionBytes))
	bytes := w.want(usual, c.roundTrip)
	if rate := tasks[0].mirror.Throttle; rate > 0 {
		// A response takes a few round trips, so a smaller burst would stay below the throttle.
		burst := max(time.Second/4, 4*c.roundTrip)
		bytes = min(bytes, int64(float64(min(rate, math.MaxInt32))*burst.Seconds())+1)
		delay = c.paidAt - c.r.o.Clock.Steady()
	}
	bytes = min(bytes, usual) + c.r.windows.grant(w, bytes-usual)
	return tasks, int32(bytes), delay
}

// charge counts fetched bytes against the throttle. The time that their response took counts as paid.
func (c *copier) charge(bytes int, rate int64, took time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.bytes += int64(bytes); rate > 0 {
		// A response that has stalled must not earn a burst.
		credit := max(scanInterval, min(took, fetchWaitMillis*time.Millisecond+4*c.roundTrip))
		c.paidAt = max(c.paidAt, c.r.o.Clock.Steady()-credit) + units.Duration(bytes, time.Second)/time.Duration(rate)
	}
}

// open reports whether a task has a cursor.
func (c *copier) open(ctx context.Context, t *task) bool {
	if t.cursor == nil {
		opened, err := openCursor(t.p.Log())
		if segment.AsPending(err) != nil { // the last batch is being downloaded
			return false
		}
		if err != nil {
			c.fail(ctx, t, err)
			return false
		}
		t.cursor, t.settle, t.described = opened, opened.end, nil
		t.turn = turn{} // Another fetcher counts other rounds.
	}
	return true
}

// fetchKey identifies a partition in a response, by topic name or by topic id.
type fetchKey struct {
	topic     string
	id        [16]byte
	partition int32
}

// fetchByName is a Fetch for a source without topic ids. Kafka with ZooKeeper and inter.broker.protocol.version below
// 2.8 offers fetchByID although it has none.
type fetchByName struct{ *kmsg.FetchRequest }

// MaxVersion implements kmsg.Request.
func (fetchByName) MaxVersion() int16 { return fetchByID - 1 }

func fetchRequest(plan fetchPlan) kmsg.Request {
	req := kmsg.NewPtrFetchRequest()
	req.ReplicaID, req.SessionEpoch, req.MinBytes, req.MaxBytes, req.MaxWaitMillis = -1, -1, 1, plan.budget, fetchWaitMillis
	if plan.partial { // The missing task should not wait for a long poll of idle ones.
		req.MaxWaitMillis = int32(commitWait.Milliseconds() / 2)
	}

	limit := partitionLimit(plan.tasks, plan.budget)
	for _, t := range plan.tasks {
		tp := t.p.TP()
		if n := len(req.Topics); n == 0 || req.Topics[n-1].Topic != tp.Topic {
			req.Topics = append(req.Topics, kmsg.FetchRequestTopic{Topic: tp.Topic, TopicID: t.route.topicID})
		}
		topic, p := &req.Topics[len(req.Topics)-1], kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.FetchOffset, p.CurrentLeaderEpoch = tp.Partition, int64(t.cursor.next), t.route.epoch
		p.PartitionMaxBytes = limit
		topic.Partitions = append(topic.Partitions, p)
	}
	if slices.ContainsFunc(req.Topics, func(t kmsg.FetchRequestTopic) bool { return t.TopicID == [16]byte{} }) {
		return fetchByName{req}
	}
	return req
}

// response is the outcome of one request.
type response struct {
	tasks  []*task
	parts  map[*task]*kmsg.FetchResponseTopicPartition
	seenMs int64
	err    error
}

// fetch sends one request. It changes no task, because the last response is still being written.
func (c *copier) fetch(ctx context.Context, plan fetchPlan, w *window) response {
	tasks := plan.tasks
	asked := c.r.o.Clock.Steady()
	raw, err := c.r.source.Broker(int(plan.broker)).Request(ctx, fetchRequest(plan))
	took := c.r.o.Clock.Steady() - asked
	resp, _ := raw.(*kmsg.FetchResponse)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return response{tasks: tasks, err: explain(err)}
	}

	parts, bytes := partsOf(resp, tasks)
	c.charge(bytes, tasks[0].mirror.Throttle, took)
	if !plan.partial || bytes >= int(plan.budget/2) { // Without its busy partition, a response says nothing about the link.
		w.observe(bytes, took)
	}
	return response{tasks: tasks, parts: parts, seenMs: clock.Stamp(c.r.o.Clock)}
}

// accept advances the cursors over a response, and returns what must be written.
func (c *copier) accept(ctx context.Context, resp response, round int) (accepted []*delivery) {
	tasks, parts := resp.tasks, resp.parts
	if resp.err != nil {
		for _, t := range tasks {
			c.fail(ctx, t, resp.err)
		}
		return nil
	}

	// One lookup serves all partitions. Those of a new mirror are often all out of range.
	var doubted []kafkaproto.TopicPartition
	var undescribed []string
	for _, t := range tasks {
		if parts[t] != nil && isOutOfRange(t, parts[t]) {
			doubted = append(doubted, t.p.TP())
		}
		if parts[t] != nil && len(parts[t].RecordBatches) > 0 && t.described == nil {
			undescribed = append(undescribed, t.p.TP().Topic)
		}
	}
	slices.Sort(undescribed)
	boundsOf := c.r.source.bounds(ctx, doubted)
	described := c.r.source.compactions(ctx, slices.Compact(undescribed))

	for _, t := range tasks {
		part := parts[t]
		if part == nil { // a throttled response has no partitions
			continue
		}
		d, err := c.take(ctx, t, part, boundsOf, described)
		if len(part.RecordBatches) > 0 {
			t.turn = turn{round: round, bytes: len(part.RecordBatches)}
		}
		t.turn.behind = int64(t.cursor.next) < part.HighWatermark
		if err != nil {
			c.fail(ctx, t, err)
		} else if d != nil {
			d.seenMs = resp.seenMs
			accepted = append(accepted, d)
		}
	}
	return accepted
}

// commitsSlowly reports whether a partition replicates through the bucket, for which the others must not wait.
func (c *copier) commitsSlowly(p *engine.Partition) bool {
	t := c.r.o.Controller.Image().TopicByID(p.ID().Topic)
	return t != nil && t.ThroughBucket()
}

// partsOf returns the part of a response for each task, and the size of all records.
func partsOf(resp *kmsg.FetchResponse, tasks []*task) (parts map[*task]*kmsg.FetchResponseTopicPartition, bytes int) {
	byKey := make(map[fetchKey]*kmsg.FetchResponseTopicPartition, len(tasks))
	for _, topic := range resp.Topics {
		for i, p := range topic.Partitions {
			byKey[fetchKey{topic.Topic, topic.TopicID, p.Partition}] = &topic.Partitions[i]
			bytes += len(p.RecordBatches)
		}
	}

	parts = make(map[*task]*kmsg.FetchResponseTopicPartition, len(tasks))
	for _, t := range tasks {
		key := fetchKey{topic: t.p.TP().Topic, partition: t.p.TP().Partition}
		if resp.Version >= fetchByID {
			key.topic, key.id = "", t.route.topicID
		}
		parts[t] = byKey[key]
	}
	return parts, bytes
}

// isOutOfRange reports whether a task's position seems to be outside the source's log.
func isOutOfRange(t *task, part *kmsg.FetchResponseTopicPartition) bool {
	endsEarlier := part.ErrorCode == 0 && kafkaproto.Offset(part.HighWatermark) < t.cursor.end
	return endsEarlier || part.ErrorCode == kerr.OffsetOutOfRange.Code
}

func awaitCommit(ctx context.Context, p *engine.Partition, end kafkaproto.Offset) error {
	return async.AwaitErr(ctx, func(done func(error)) { p.WhenCommitted(end, done) })
}

// take accepts one partition's part of a response. It returns nil if the cursor is still looking for its position.
func (c *copier) take(ctx context.Context, t *task, part *kmsg.FetchResponseTopicPartition, boundsOf boundsLookup, described compactionLookup) (*delivery, error) {
	source := bounds{kafkaproto.Offset(part.LogStartOffset), kafkaproto.Offset(part.HighWatermark)}
	switch err := kerr.ErrorForCode(part.ErrorCode); {
	case isOutOfRange(t, part):
		// A new leader's high watermark may lag in Fetch, but not in ListOffsets (KIP-207).
		if source, err = boundsOf(t.p.TP()); err != nil {
			return nil, err
		}
		tried := t.cursor.next
		if err := t.cursor.reposition(source); err != nil || t.cursor.next != tried {
			return nil, err
		}
		return nil, explain(kerr.OffsetNotAvailable)
	case err != nil:
		return nil, explain(err)
	}
	if err := c.r.require(t.mirror, acl.Write, acl.Topic(t.p.TP().Topic)); err != nil {
		return nil, err
	}
	t.settle = t.cursor.end
	fresh := t.cursor.fresh
	c.allowSkip(t, source)
	if err := c.checkBeginning(t, source); err != nil {
		return nil, err
	}
	batches, err := t.cursor.accept(part.RecordBatches, source)
	if err != nil || !t.cursor.verified() {
		return nil, err
	}
	if !fresh && slices.ContainsFunc(batches, hasGap) {
		if err := c.checkHorizon(t, described); err != nil {
			return nil, err
		}
	}

	// The skip is recorded before it is written, because the writes may end after any append.
	c.mu.Lock()
	defer c.mu.Unlock()
	skipped := bounds{t.settle, min(source.start, t.cursor.end)}
	if t.cursor.skip != nil && skipped.end > skipped.start && (t.begun || !fresh) && skipped != t.skipped {
		t.skipped = skipped
		c.r.log.Info("skipped offsets that the source's acked retention had deleted", "partition", t.p.TP().String(),
			"offsets", fmt.Sprintf("%d to %d", skipped.start, skipped.end-1))
	}
	return &delivery{task: t, batches: batches, source: source}, nil
}

// fail gives a task back to the copier. The fetcher must not use it afterwards.
func (c *copier) fail(ctx context.Context, t *task, err error) {
	if stop, ok := errors.AsType[*stopError](err); ok && stop.latched {
		tp := t.p.TP()
		// If this fails, the next attempt finds the same cause and submits it again.
		_, _ = c.r.submit(ctx, meta.SyncMirror{
			Mirror: t.mirror.Name, Version: t.mirror.Version, Topic: tp.Topic, LocalID: t.p.ID().Topic,
			Stop: map[string]string{strconv.Itoa(int(tp.Partition)): stop.reason},
		})
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.failLocked(t, err)
}
