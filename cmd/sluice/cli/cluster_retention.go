package cli

import (
	"context"
	"fmt"

	"github.com/sluicelog/sluice/cmd/sluice/internal/groupadmin"
)

const ackedGroupsKey = "retention.acked.groups"

// checkRetention adds the groups that block acked retention to the report.
func (p *healthPage) checkRetention(ctx context.Context, c *client, groupsByTopic map[string][]string) {
	if len(groupsByTopic) == 0 {
		return
	}
	blockers, err := c.groups().Blockers(ctx, groupsByTopic)
	if err != nil {
		p.Degraded = append(p.Degraded, symptom{
			Kind: "retention_unknown", Brokers: []int32{}, Partitions: []string{},
			Text: fmt.Sprintf("cannot check the groups of topics with acked retention: %v", err),
		})
		p.Todo = append(p.Todo, "check that sluice group describe works for every group in "+ackedGroupsKey)
	}
	for _, b := range blockers {
		s := symptom{Kind: "retention_blocked", Group: b.Group.Name, Brokers: []int32{}}
		for _, n := range b.Partitions {
			s.Partitions = append(s.Partitions, tp{b.Topic, n}.String())
		}
		cause := "has no valid position"
		if b.Group.Type == groupadmin.Missing {
			cause = "does not exist or has expired"
		}
		s.Text = fmt.Sprintf("group %q %s, which blocks acked retention of %s", s.Group, cause, someOf(s.Partitions))
		p.Degraded = append(p.Degraded, s)
		p.Todo = append(p.Todo, fmt.Sprintf("consume topic %s with group %q, or remove the group from the topic's %s",
			b.Topic, s.Group, ackedGroupsKey))
	}
	p.Healthy = len(p.Degraded) == 0
}
