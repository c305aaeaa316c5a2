package admin

import (
	"maps"
	"math"
	"slices"

	"github.com/sluicelog/sluice/controller/group"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
)

const (
	// never is the commit time of a partition that has no committed offset.
	never = math.MinInt64
	// maxUncommitted bounds those partitions, because one subscription can name any number.
	maxUncommitted = 10_000
	// unseen is the offset of such a partition until its end is known. No record follows it.
	unseen kafkaproto.Offset = math.MaxInt64
)

// firstEnds has the end offset of each subscribed partition without a commit, as it was first seen.
type firstEnds map[groupPartition]kafkaproto.Offset

type groupPartition struct {
	group string
	id    kafkaproto.PartitionID
}

// locate is askLeaders after it has added the subscribed partitions without a commit to the groups. Their consumers may
// have started at the end of the log, so their offsets are those of firstEnds: only later records are certainly due.
func (c *collector) locate(scan *scan, groups []group.GroupStats) (elsewhere remote, leftOut int) {
	var before firstEnds
	if last := c.firstEnds.Load(); last != nil {
		before = *last
	}
	ends, img, committed := firstEnds{}, c.Broker.Controller.Image(), map[string]int{}
	for i := range groups {
		g := &groups[i]
		clear(committed)
		for _, o := range g.Offsets {
			committed[o.Topic]++
		}
		for _, name := range g.Subscribed {
			t := img.Topic(name)
			if t == nil || committed[name] >= len(t.Partitions) { // A view has no partitions of its own.
				continue
			}
			if missing := len(t.Partitions) - committed[name]; len(ends)+missing > maxUncommitted {
				leftOut += missing
				continue
			}
			ends.add(g, t, before)
		}
	}
	elsewhere = c.askLeaders(groups)
	for key, end := range ends {
		if end != unseen {
			continue
		}
		o := group.OffsetStats{Topic: img.TopicByID(key.id.Topic).Name, Partition: key.id.Partition, Offset: unseen}
		if at, known := c.unreadAt(scan, elsewhere, &o); known {
			ends[key] = at.End
		}
	}
	if len(groups) > 0 { // A coordinator that responds late resets nothing.
		c.firstEnds.Store(&ends)
	}
	return elsewhere, leftOut
}

// add appends the partitions of a topic in which a group has no offset.
func (ends firstEnds) add(g *group.GroupStats, t *meta.Topic, before firstEnds) {
	committed := map[int32]bool{}
	for _, o := range g.Offsets {
		if o.Topic == t.Name {
			committed[o.Partition] = true
		}
	}
	for n := range int32(len(t.Partitions)) {
		if committed[n] {
			continue
		}
		key := groupPartition{g.Group, kafkaproto.PartitionID{Topic: t.ID, Partition: n}}
		end, seen := before[key]
		if !seen {
			end = unseen
		}
		ends[key], g.Offsets = end, append(g.Offsets, group.OffsetStats{Topic: t.Name, Partition: n, Offset: end, Committed: never})
	}
}

// addUnsubscribed appends the partitions without a commit of the topics in which a group has offsets, but no subscription.
// They are part of its lag, although none of their records is due. It returns their number.
func addUnsubscribed(img *meta.Image, groups []group.GroupStats) int {
	added := firstEnds{}
	committed := map[string]int{}
	for i := range groups {
		g := &groups[i]
		clear(committed)
		for _, o := range g.Offsets {
			committed[o.Topic]++
		}

		for _, name := range slices.Sorted(maps.Keys(committed)) {
			t := img.Topic(name)
			if t == nil || slices.Contains(g.Subscribed, name) {
				continue
			}
			if missing := len(t.Partitions) - committed[name]; missing > 0 && len(added)+missing <= maxUncommitted {
				added.add(g, t, nil)
			}
		}
	}
	return len(added)
}
