package admin

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/api"
	"github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/cmd/sluice/web/console"
	"github.com/sluicelog/sluice/controller/group"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

// sampler fills the history behind the console's charts and the diagnosis of lag. Rates come from counters and are always
// sampled. Lag takes requests to other brokers. Beyond maxIdleOffsets it is sampled only for the length of a chart after
// the last query.
type sampler struct {
	history activity.History
	roster  activity.Roster
	commits commitSampler
	stalls  stallSampler
	queried atomic.Int64 // an activity.Slot
	stop    func()
	console *console.Console // has the sessions; nil if it is disabled

	// The sampling goroutine owns the rest.
	sampledAt time.Time
	offsets   int // in the last sample of lag
	total     traffic
	topics    map[*api.TopicStats]traffic
}

// maxIdleOffsets is the number of committed offsets whose lag a coordinator samples although nobody has asked.
const maxIdleOffsets = 10_000

var trafficMetrics = [...]activity.Metric{activity.BytesIn, activity.BytesOut, activity.RecordsIn}

type traffic [len(trafficMetrics)]int64

func trafficOf(s *api.TopicStats) traffic {
	return traffic{s.BytesIn.Load(), s.BytesOut.Load(), s.MessagesIn.Load()}
}

// start samples at the beginning of every slot, until stop.
func (s *sampler) start(c *collector) {
	tasks := task.NewGroup(clock.System, nil)
	s.sampledAt, s.stop = activity.SlotAt(time.Now()).Time(), tasks.Close
	if c.Groups != nil {
		c.Groups.OnExpiry(func(expired []group.GroupStats) { tasks.Go(func(context.Context) { c.warnOfExpiry(expired) }) })
	}
	tasks.Go(func(ctx context.Context) {
		for {
			slot := activity.SlotAt(time.Now()) + 1
			if task.Sleep(ctx, clock.System, time.Until(slot.Time())) != nil {
				return
			}
			if time.Since(s.sampledAt) < activity.Interval/2 {
				continue // The previous sample was late, or the wall clock is slow. A rate would be a spike.
			}
			s.roster.Record(slot, c.activeBrokers())
			s.history.Record(slot, s.rates(c.Broker, time.Now()))
			if c.Groups != nil && (s.offsets <= maxIdleOffsets || slot%activity.Slots == 0 || slot-activity.Slot(s.queried.Load()) <= activity.Slots) {
				s.history.Record(slot, c.lags(ctx, slot))
			}
		}
	})
}

// rates omits idle topics, and does not visit any topic on an idle broker.
func (s *sampler) rates(b *api.Broker, now time.Time) map[activity.Key]float32 {
	samples, seconds := map[activity.Key]float32{}, float32(now.Sub(s.sampledAt).Seconds())
	add := func(topic string, before, after traffic) {
		for i, metric := range trafficMetrics {
			if after[i] != before[i] || topic == "" {
				samples[activity.Key{Metric: metric, Topic: topic}] = float32(after[i]-before[i]) / seconds
			}
		}
	}
	total := trafficOf(&b.Stats.All)
	add("", s.total, total)
	if total != s.total {
		counted := make(map[*api.TopicStats]traffic, len(s.topics))
		for name, t := range b.Topics() {
			if after := trafficOf(t.Stats); after != (traffic{}) {
				add(name, s.topics[t.Stats], after)
				counted[t.Stats] = after
			}
		}
		s.topics = counted
	}
	s.sampledAt, s.total = now, total
	return samples
}

// lags returns the lag of the groups that this broker coordinates, and the backlog of the share partitions that it leads.
func (c *collector) lags(ctx context.Context, slot activity.Slot) map[activity.Key]float32 {
	ctx, cancel := context.WithTimeout(ctx, groupsWithin)
	defer cancel()
	reply := make(chan []group.GroupStats, 1)
	c.Groups.Stats(func(g []group.GroupStats) { reply <- g })
	all, inTime := receive(ctx, reply) // A late coordinator leaves a gap in the chart.
	if inTime {
		c.Broker.ExpireRebalances(all)
	}
	var timestamps unread
	samples, scan := map[activity.Key]float32{}, timestamps.begin()
	defer timestamps.end(scan)
	scan.looks = 0 // Time lags are not needed.
	unsubscribed := addUnsubscribed(c.Broker.Controller.Image(), all)
	elsewhere, _ := c.locate(scan, all)
	var lagging []laggingOffset
	c.sampler.offsets = -unsubscribed
	for _, g := range all {
		c.sampler.offsets += len(g.Offsets)
		for i := range g.Offsets {
			o := &g.Offsets[i]
			key := activity.Key{Metric: activity.Lag, Topic: o.Topic, Group: g.Group}
			at, known := c.unreadAt(scan, elsewhere, o)
			if !known || at.End > o.Offset { // A leader that responds late does not end a stall.
				stalled := laggingOffset{g.Group, o.Topic, o.Partition, int64(o.Offset)}
				if o.Committed == never {
					stalled.offset = -1
				}
				lagging = append(lagging, stalled)
			}

			if o.Committed == never { // The lag counts from the log start, as in group describe.
				o.Offset = at.End
				if at.Start != nil {
					o.Offset = *at.Start
				}
			}
			if !known {
				samples[key] = activity.Unknown
			} else if samples[key] != activity.Unknown {
				samples[key] += float32(max(at.End-o.Offset, 0))
			}
		}
	}
	c.sampler.commits.sample(slot, all, samples)
	c.sampler.stalls.sample(slot, lagging)
	if c.Broker.Shares != nil {
		for _, p := range c.Broker.Shares.Stats() {
			samples[activity.Key{Metric: activity.Lag, Topic: p.Topic, Group: p.Group}] += float32(p.Backlog)
		}
	}
	return samples
}
