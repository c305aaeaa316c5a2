package positions

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/calls/finished"
	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/controller/group"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

const (
	// Rounds follow log.retention.check.interval.ms within these bounds.
	minInterval, maxInterval = time.Second, 30 * time.Second
	// windowRounds is the least number of rounds that a rate covers in the long run. It spans a consumer's commit interval.
	windowRounds = 10
	// maxProblems bounds the list that health keeps. The earliest losses stay.
	maxProblems = 1000
	// maxPaces bounds the samples to about 2 MB, which no user is charged for. Further positions count as stopped.
	maxPaces = 10_000
)

// Problems implements host.Part.
func (s *Service) Problems() []health.Problem { return slices.Clone(*s.problems.Load()) }

func (s *Service) interval() time.Duration {
	return min(max(s.env.Config.Broker().RetentionInterval, minInterval), maxInterval)
}

// watched is a committed offset in a topic whose records retention deletes.
type watched struct {
	position
	topic  string
	offset kafkaproto.Offset
	// mayBeAbandoned is set for a share group that has no members and is no queue. See withoutAbandoned.
	mayBeAbandoned bool
}

// round samples the groups of this coordinator, and asks the leaders about those that are behind.
func (s *Service) round(ctx context.Context) time.Duration {
	groups, err := task.Await(ctx, func(done func([]group.GroupStats, error)) {
		s.env.Groups.Stats(func(all []group.GroupStats) { done(all, nil) })
	})
	if err != nil {
		return s.interval()
	}

	all := slices.Concat(s.watch(groups), s.watchShares(ctx, groups))
	var ids []kafkaproto.PartitionID
	listed := make(map[kafkaproto.PartitionID]bool)
	for _, w := range all {
		if !listed[w.id] {
			listed[w.id] = true
			ids = append(ids, w.id)
		}
	}

	bounds := s.bounds(ctx, ids)
	behind, readers := s.sample(s.withoutAbandoned(all, bounds), bounds, s.env.Clock.Steady(), windowRounds*s.interval())
	losses := askLeaders(ctx, s.env, methodLosses, readers, func(r reader) partition { return r.Partition })
	s.problems.Store(new(problemsOf(behind, losses)))
	return s.interval()
}

// watch leaves out redrive's progress, and the topics that a running group no longer reads. Stats has no abandoned offsets.
// The lag of a view may have no record that matches.
func (s *Service) watch(groups []group.GroupStats) (all []watched) {
	img := s.env.Controller.Image()
	for _, g := range groups {
		for _, o := range g.Offsets {
			t := img.Topic(o.Topic)
			_, subscribed := slices.BinarySearch(g.Subscribed, o.Topic)
			isRead := (subscribed || len(g.Subscribed) == 0) && !finished.IsProgress(g.Group, o.Metadata)
			if t != nil && isRead && o.Offset >= 0 && s.isLimited(t) {
				id := kafkaproto.PartitionID{Topic: t.ID, Partition: o.Partition}
				all = append(all, watched{position: position{group: g.Group, id: id}, topic: o.Topic, offset: o.Offset})
			}
		}
	}
	return all
}

func (s *Service) isLimited(t *meta.Topic) bool {
	c := t.Settings(s.env.Config)
	return !t.IsView() && c.Delete && (c.RetentionAge > 0 || c.RetentionBytes > 0)
}

// sample updates the paces, and returns the positions that are behind with their queries.
func (s *Service) sample(all []watched, bounds group.Bounds, now, window time.Duration) (behind []watched, readers []reader) {
	next := make(paces)
	for _, w := range all {
		log, known := bounds[w.id]
		if !known || max(w.offset, log.Start) >= log.End {
			continue
		}

		r, isBehind := rates{}, true
		if len(next) < maxPaces {
			next[w.position], r, isBehind = s.paces[w.position].advance(sample{at: now, offset: w.offset, end: log.End}, window)
		}
		if isBehind {
			behind = append(behind, w)
			readers = append(readers, reader{
				Partition: partition{Topic: w.id.Topic, Number: w.id.Partition}, Offset: w.offset, Read: r.read, Written: r.written,
			})
		}
	}
	s.paces = next
	return behind, readers
}

// problemsOf returns a problem for each group and topic, with the time of its first loss.
func problemsOf(behind []watched, losses []*loss) (problems []health.Problem) {
	type subject struct{ group, topic string }
	type risk struct {
		first      loss
		partitions []string
	}
	risks := make(map[subject]*risk)
	for i, w := range behind {
		if losses[i] == nil {
			continue
		}

		key := subject{w.group, w.topic}
		r := cmp.Or(risks[key], &risk{first: *losses[i]})
		risks[key] = r
		r.partitions = append(r.partitions, fmt.Sprintf("%s/%d", w.topic, w.id.Partition))
		if losses[i].InMs < r.first.InMs {
			r.first = *losses[i]
		}
	}

	subjects := slices.SortedFunc(maps.Keys(risks), func(a, b subject) int {
		return cmp.Or(cmp.Compare(risks[a].first.InMs, risks[b].first.InMs), cmp.Compare(a.group, b.group), cmp.Compare(a.topic, b.topic))
	})
	for _, key := range subjects[:min(len(subjects), maxProblems)] {
		first, setting := risks[key].first, "retention.ms"
		if first.BySize {
			setting = "retention.bytes"
		}
		problems = append(problems, health.Problem{
			Kind: health.UnreadExpiring, Group: key.group, Topics: risks[key].partitions,
			Text:   fmt.Sprintf("at its present pace, group %.200q loses unread records to %s %s", key.group, setting, first.when()),
			Remedy: "start or add consumers, or raise the topic's " + setting + "; delete the group if it is no longer used",
		})
	}
	return problems
}

// when rounds down to the precision that a forecast has.
func (l loss) when() string {
	for _, unit := range []int64{time.Hour.Milliseconds(), time.Minute.Milliseconds(), time.Second.Milliseconds()} {
		if l.InMs >= 2*unit {
			return "in " + wording.ExactMillis(l.InMs/unit*unit)
		}
	}
	return "now"
}
