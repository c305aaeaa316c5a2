package admin

import (
	"strconv"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/cmd/sluice/calls/finished"
	"github.com/sluicelog/sluice/controller/group"
	"github.com/sluicelog/sluice/controller/share"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

var bySharePartition = []string{"group", "topic", "partition"}

func (c *collector) collectShares(s *sink) {
	if c.Broker.Shares == nil {
		return
	}
	all := c.Broker.Shares.Stats()
	groups := make([]group.GroupStats, len(all))
	for i := range all {
		groups[i].Group = all[i].Group
	}
	for i, label := range groupLabels(groups) {
		p := &all[i]
		labels := []string{label, p.Topic, strconv.Itoa(int(p.Partition))}
		s.set("sluice_share_backlog_records", float64(p.Backlog), labels...)
		s.set("sluice_share_in_flight_records", float64(p.InFlight), labels...)
		s.set("sluice_share_oldest_unacknowledged_seconds", p.OldestAge.Seconds(), labels...)
		s.set("sluice_share_redeliveries_total", float64(p.Redeliveries), labels...)
		s.set("sluice_share_dead_letters_total", float64(p.DeadLetters), labels...)
		s.set("sluice_share_dead_letters_pending", float64(p.PendingDeadLetters), labels...)
		s.set("sluice_share_dead_letters_uncopied_total", float64(p.UncopiedDeadLetters), labels...)
		s.set("sluice_share_malformed_delays_total", float64(p.MalformedDelays), labels...)
		s.set("sluice_share_expired_records_total", float64(p.Expired), labels...)
		s.flag("sluice_share_saturated", p.Saturated, labels...)
	}
}

func (c *collector) queuePartition(p *share.PartitionStats) activity.QueuePartition {
	q := activity.QueuePartition{
		Group: p.Group, Topic: p.Topic, Partition: p.Partition, InFlight: p.InFlight, Redeliveries: p.Redeliveries,
		DeadLetters: p.DeadLetters, OldestMs: p.OldestAge.Milliseconds(),
	}
	if c.Broker.Controller.Image().FeatureLevel() >= feature.Level14 {
		q.CountedMs = max(p.CountedFor.Milliseconds(), 1)
	}
	return q
}

// collectRedrive counts the pending dead letters, if the group stores the progress of redrive.
func (c *collector) collectRedrive(s *sink, scan *scan, elsewhere remote, g *group.GroupStats) {
	topic, isProgress := strings.CutPrefix(g.Group, finished.GroupPrefix)
	if !isProgress {
		return
	}
	for _, o := range g.Offsets {
		if o.Topic != topic || o.Committed == never {
			continue
		}
		at, known := c.unreadAt(scan, elsewhere, &o)
		if p := c.Broker.Engine.Get(topic, o.Partition); known && p != nil {
			o.Offset = max(o.Offset, p.LogStart())
		} else if at.Time < 0 && !at.Late { // the leader has no later record
			o.Offset = at.End
		}
		if known {
			later, _ := finished.Decode(o.Metadata) // A malformed set describes no offset.
			pending := finished.RangesOf(finished.Range{From: int64(o.Offset), To: int64(at.End)}).Without(later)
			s.set("sluice_redrive_pending_dead_letters", float64(pending.Count()), topic, strconv.Itoa(int(o.Partition)))
		}
	}
}
