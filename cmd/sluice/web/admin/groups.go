package admin

import (
	"slices"
	"strconv"
	"strings"

	"github.com/sluicelog/sluice/controller/group"
	"github.com/sluicelog/sluice/kafkaproto"
)

// groupStates are the states of a group, as they end the name of a family.
var groupStates = map[string]string{
	"Empty": "empty", "Stable": "stable", "PreparingRebalance": "preparingrebalance",
	"CompletingRebalance": "completingrebalance", "Dead": "dead",
}

func (c *collector) collectGroups(s *sink, groups []group.GroupStats) {
	// A scrape sorts every family by its labels, which takes linear time for sorted input.
	slices.SortFunc(groups, func(a, b group.GroupStats) int { return strings.Compare(a.Group, b.Group) })
	states, byType := make(map[string]int), make(map[[2]string]int)
	scan := c.unread.begin()
	elsewhere, leftOut := c.locate(scan, groups)

	offsets := 0
	for i := range groups {
		offsets += len(groups[i].Offsets)
	}
	each := offsets <= c.Broker.Config.Broker().MetricsGroupOffsets
	s.flag("sluice_metrics_offsets_left_out", !each)

	for i, label := range groupLabels(groups) {
		g := &groups[i]
		states[g.State]++
		byType[[2]string{g.Type, g.State}]++
		s.set("kafka_consumergroup_members", float64(g.Members), label)
		leftOut += c.collectGroup(s, scan, elsewhere, label, g.Offsets, each)
		c.collectRedrive(s, scan, elsewhere, g)
	}
	c.unread.end(scan)
	s.set("sluice_metrics_lags_left_out", float64(leftOut))
	for labels, n := range byType {
		s.set("sluice_groups", float64(n), labels[:]...)
	}
	const count = "kafka_coordinator_group_groupmetadatamanager_numgroups"
	s.set(count, float64(len(groups)))
	for state, suffix := range groupStates {
		s.set(count+suffix, float64(states[state]))
	}
}

// collectGroup gives the offsets and lags of one group. Offsets of a partition of which nothing is known, as
// its log is not usable or nobody leads it, have no lag. It returns the number of offsets with a missing series.
// Unless each is true, a topic has only its sums and its longest time lag, on which alerts rely.
func (c *collector) collectGroup(s *sink, scan *scan, elsewhere remote, label string, offsets []group.OffsetStats, each bool) (leftOut int) {
	sums := make(map[string]*topicLag)
	nowMs := c.Broker.Clock.Now().UnixMilli()
	for _, o := range offsets {
		if sums[o.Topic] == nil {
			sums[o.Topic] = &topicLag{}
		}
		sum := sums[o.Topic]
		set := func(name string, value float64) {
			if each {
				s.set(name, value, label, o.Topic, strconv.Itoa(int(o.Partition)))
			}
		}

		at, ok := c.unreadAt(scan, elsewhere, &o)
		if o.Committed != never {
			set("kafka_consumergroup_current_offset", float64(o.Offset))
			sum.offset += int64(o.Offset)
			sum.committed = true
		} else if ok = ok && at.Start != nil; ok {
			if o.Offset = *at.Start; o.Offset >= at.End { // The lag counts from the log start, as in group describe.
				continue
			}
		}
		if !ok || at.Late && !c.isView(o.Topic) {
			leftOut++
		}
		if !ok {
			continue
		}
		lag := max(int64(at.End-o.Offset), 0)
		sum.lag += lag
		set("kafka_consumergroup_lag", float64(lag))
		if age := 0.0; !at.Late {
			if lag > 0 && at.Time >= 0 {
				age = float64(max(nowMs-at.Time, 0)) / 1000
			}
			set("kafka_consumergroup_lag_seconds", age)
			sum.noteAge(o.Partition, age)
		}
	}
	for topic, sum := range sums {
		if sum.committed {
			s.set("kafka_consumergroup_current_offset_sum", float64(sum.offset), label, topic)
		}
		s.set("kafka_consumergroup_lag_sum", float64(sum.lag), label, topic)
		if !each && sum.aged {
			s.set("kafka_consumergroup_lag_seconds", sum.age, label, topic, strconv.Itoa(int(sum.oldest)))
		}
	}
	return leftOut
}

// topicLag adds up a group's partitions of one topic.
type topicLag struct {
	offset, lag int64
	committed   bool

	// age is the longest time lag, and oldest its partition. They are set if aged is true.
	aged   bool
	age    float64
	oldest int32
}

func (t *topicLag) noteAge(partition int32, age float64) {
	if !t.aged || age > t.age {
		t.aged = true
		t.age = age
		t.oldest = partition
	}
}

// isView reports whether a topic is a view, which never has a time lag.
func (c *collector) isView(topic string) bool {
	t := c.Broker.Controller.Image().Topic(topic)
	return t != nil && t.IsView()
}

// unreadAt finds out what a group has not read of a partition.
func (c *collector) unreadAt(scan *scan, elsewhere remote, o *group.OffsetStats) (told, bool) {
	p := c.Broker.Engine.Get(o.Topic, o.Partition)
	if p == nil {
		t := c.Broker.Topics()[o.Topic]
		if t == nil {
			return told{}, false
		}
		if at, is := scan.unreadView(c.Broker, t.ID, o.Partition); is && at.Known {
			return at, true
		}
		at := elsewhere[position{kafkaproto.PartitionID{Topic: t.ID, Partition: o.Partition}, o.Offset}]
		return at, at.Known
	}
	if p.Offline() != nil || !p.Leadership().Ready {
		return told{}, false
	}
	return scan.unread(p, o.Offset), true
}
