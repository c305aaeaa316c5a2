package admin

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/controller/group"
)

// deadlines returns nothing unless this broker coordinates the group.
func (c *collector) deadlines(name string) []activity.Deadlines {
	ctx, cancel := context.WithTimeout(context.Background(), methodActivity.Timeout/2)
	defer cancel()
	reply := make(chan group.Deadlines, 1)
	c.Groups.Deadlines(name, func(d group.Deadlines, _ error) { reply <- d })
	d, _ := receive(ctx, reply)
	losses := slices.DeleteFunc(c.Broker.Features.Problems(), func(p health.Problem) bool { return p.Kind != health.UnreadExpiring || p.Group != name })
	if d.OffsetsMs == 0 && len(d.Silent)+len(losses) == 0 {
		return nil
	}
	out := activity.Deadlines{Group: name, OffsetsExpireMs: d.OffsetsMs, Losses: losses}
	for _, m := range d.Silent[:min(len(d.Silent), activity.MaxSilent)] {
		m.ID = fmt.Sprintf("%.*s", group.MaxMemberIDChars, m.ID)
		m.ClientID, m.Host = fmt.Sprintf("%.200s", m.ClientID), strings.TrimPrefix(m.Host, "/")
		out.Silent = append(out.Silent, activity.SilentMember(m))
	}
	return []activity.Deadlines{out}
}

// warnOfExpiry logs the groups whose expired offsets precede records, or may do so.
func (c *collector) warnOfExpiry(expired []group.GroupStats) {
	var timestamps unread
	scan, elsewhere := timestamps.begin(), c.askLeaders(expired)
	defer timestamps.end(scan)
	for _, g := range expired {
		var records, unknown int64
		var offsets []string
		for _, o := range g.Offsets {
			at, known := c.unreadAt(scan, elsewhere, &o)
			if known && (at.End <= o.Offset || at.Time < 0 && !at.Late) { // At most transaction markers are left.
				continue
			}
			offsets = append(offsets, fmt.Sprintf("%s/%d@%d", o.Topic, o.Partition, o.Offset))
			if !known {
				unknown++
			} else if records += int64(at.End - o.Offset); at.Start != nil {
				records -= int64(max(*at.Start-o.Offset, 0))
			}
		}
		if len(offsets) > 0 {
			c.Broker.Log.Warn("offsets expired with unread records; a consumer now starts where its auto.offset.reset says",
				"group", fmt.Sprintf("%.255s", g.Group), "unread", records, "unavailable_partitions", unknown, "offsets", wording.SomeOf(offsets),
				"remedy", "run sluice group seek before the consumers start, and see sluice docs reference/groups-and-transactions for the rules of expiry")
		}
	}
}
