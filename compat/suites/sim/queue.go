package sim

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/queuecheck"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
)

// A world has a queue if its seed leaves queueRemainder when divided by queueEvery.
const queueEvery, queueRemainder = 5, 2

// queue runs two share groups on the first topic, which has acked retention. All producers of the world write to it,
// including the transactional ones.
type queue struct {
	w               *World
	source, letters *Part
	offsets, state  *Part // of the group and share coordinators
	consumers       []*shareConsumer
	written         map[string]queuecheck.Record // key and delay, by value
	history         queuecheck.History
	logStart        kafkaproto.Offset // the highest seen on any replica
	lastID          uint64            // of members and connections
}

func newQueue(w *World) *queue {
	q := &queue{w: w, source: w.parts[0], letters: w.addInternal("dlq.queue"), written: map[string]queuecheck.Record{}}
	q.state = w.addInternal(meta.ShareGroupState)
	if w.groups != nil {
		q.offsets = w.groups.p
	} else {
		q.offsets = w.addInternal(meta.ConsumerOffsets)
	}
	q.source.settings = []meta.ConfigValue{
		{Name: "retention.policy", Value: new("acked")}, {Name: "retention.acked.groups", Value: new("ordered,plain")},
	}
	q.letters.settings = []meta.ConfigValue{{Name: "errors.deadletterqueue.group.enable", Value: new("true")}}
	q.history.Groups = []queuecheck.Group{
		{Name: "ordered", DeliveryLimit: 4, KeyOrder: true, Delays: true},
		{Name: "plain", DeliveryLimit: 2, Delays: w.rng.IntN(2) == 0},
	}
	for i := range 5 {
		q.consumers = append(q.consumers, &shareConsumer{q: q, group: q.history.Groups[i%2].Name})
	}
	return q
}

// configure sets the group settings and waits until every broker has them.
func (q *queue) configure() {
	w := q.w
	var command meta.AlterConfigs
	for _, g := range q.history.Groups {
		settings := g.Settings(q.letters.tp.Topic)
		settings["share.release.backoff.ms"] = strconv.Itoa(50 * w.rng.IntN(2))
		res := meta.AlterResource{Type: meta.ResourceGroup, Name: g.Name}
		for _, name := range slices.Sorted(maps.Keys(settings)) {
			res.Ops = append(res.Ops, meta.AlterOp{Name: name, Value: new(settings[name])})
		}
		command.Resources = append(command.Resources, res)
	}
	outcome := "no response"
	w.brokers[0].controller.Submit(command, func(r meta.Result, err error) { outcome = fmt.Sprint(r, err) })
	lacks := func(b *Broker) bool {
		return slices.ContainsFunc(q.history.Groups, func(g queuecheck.Group) bool { return len(b.image.GroupConfig(g.Name)) == 0 })
	}
	if !w.await(func() bool { return !slices.ContainsFunc(w.brokers, lacks) }) {
		w.fail("heals", "the share groups were not configured: %s", outcome)
	}
}

// decorate gives most records a key and some a delay. A retry gets the same ones.
func (q *queue) decorate(rec *batch.Record) {
	w := q.w
	r, retry := q.written[string(rec.Value)]
	if !retry {
		if r.Value = string(rec.Value); w.chance(800) {
			r.Key = fmt.Sprint("key", w.rng.IntN(12))
		}
		if w.chance(100) {
			r.NotBefore = time.UnixMilli(w.clock.Now().UnixMilli() + w.rng.Int64N(1500))
		}
		q.written[r.Value] = r
	}
	if r.Key != "" {
		rec.Key = []byte(r.Key)
	}
	if !r.NotBefore.IsZero() {
		rec.Headers = []batch.RecordHeader{{Key: queuecheck.DelayHeader, Value: fmt.Append(nil, r.NotBefore.UnixMilli())}}
	}
}

func (q *queue) step() {
	for _, c := range q.consumers {
		if q.w.chance(400) {
			c.step()
		}
	}
	for _, b := range q.w.brokers {
		if ep := b.holds[q.source.id]; b.serving() && ep != nil && ep.LogStart() > q.logStart {
			q.logStart = ep.LogStart()
			q.w.note("acked retention reaches offset %d on %d", q.logStart, b.node)
			q.history.LogStarts = append(q.history.LogStarts, queuecheck.LogStart{Position: position(q.logStart), Seen: q.w.clock.Now()})
		}
	}
}

func position(off kafkaproto.Offset) queuecheck.Position {
	return queuecheck.Position{Offset: int64(off)}
}

// drain runs the consumers of a healed world until acked retention has emptied the topic, and checks the history.
func (q *queue) drain() {
	w := q.w
	// The records of a key are delivered one after the other, so the backlog can cost a round trip for each record.
	travel := time.Duration(w.check.high[q.source.id]-q.logStart) * w.longestRoundTrip()
	for deadline := w.clock.Now().Add(healTime + travel); q.logStart < w.check.high[q.source.id]; {
		if w.clock.Now().After(deadline) {
			w.fail("queue", "the topic is not drained\n%s", w.state())
		}
		q.step()
		w.disks()
		w.pass(10 * time.Millisecond)
		w.restart()
	}
	for _, c := range q.consumers {
		c.disconnect()
	}
	w.settle(10 * time.Millisecond)
	for _, off := range w.check.visible(q.source, true) {
		r := q.written[w.check.truth[q.source.id][off].value]
		r.Position = position(off)
		q.history.Records = append(q.history.Records, r)
	}
	if err := q.readLetters(); err != nil {
		w.fail("queue", "read the dead letters: %v", err)
	}
	if found := queuecheck.Check(&q.history); len(found) > 0 {
		w.fail("queue", "%s (%d violations)", found[0], len(found))
	}
	w.Stats.Deliveries, w.Stats.DeadLetters = len(q.history.Deliveries), len(q.history.DeadLetters)
}

func (q *queue) readLetters() error {
	nodes, _ := q.w.on(q.letters)
	ep := q.w.broker(nodes[0]).engine.ByID(q.letters.id)
	data, err := content(ep.Log(), 0, ep.HighWatermark())
	if err != nil {
		return err
	}
	return eachRecord(data, func(rec *batch.Record) error {
		headers := map[string]string{}
		for key, value := range rec.AllHeaders() {
			headers[string(key)] = string(value)
		}
		letter, err := queuecheck.ParseDeadLetter(string(rec.Value), headers)
		q.history.DeadLetters = append(q.history.DeadLetters, letter)
		return err
	})
}

func eachRecord(batches []byte, f func(*batch.Record) error) error {
	_, err := batch.Scan(batches, func(_ int, b batch.Batch) (bool, error) {
		if err := b.VerifyCRC(); err != nil {
			return false, err
		}
		return true, b.Each(1<<20, func(rec *batch.Record) (bool, error) { return true, f(rec) })
	})
	return err
}
