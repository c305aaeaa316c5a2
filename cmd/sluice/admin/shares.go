package admin

import (
	"strconv"

	"github.com/sluicelog/sluice/controller/group"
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
