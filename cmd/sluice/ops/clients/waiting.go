package clients

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groupadmin"
)

// addWaiting withdraws the verdict on each topic that a group still needs, although nobody fetches it or its views. If a group
// cannot be read, it could need any topic.
func (idle IdleTopics) addWaiting(ctx context.Context, c *ops.Client, all []uses.Topic) {
	reasons, err := waitingGroups(ctx, c)
	var unchecked string
	if err != nil {
		unchecked = "a group may need it: " + err.Error()
	}

	for _, t := range all {
		if t.ViewOf != "" && reasons[t.Name] != "" && reasons[t.ViewOf] == "" {
			reasons[t.ViewOf] = fmt.Sprintf("its view %s is needed: %s", t.Name, reasons[t.Name])
		}
	}

	for i := range idle.Topics {
		if t := &idle.Topics[i]; t.Unused {
			t.Doubt = cmp.Or(reasons[t.Name], unchecked)
			t.Unused = t.Doubt == ""
		}
	}
}

// waitingGroups returns a reason for each topic that has a subscriber or unfinished jobs. A consumer group without members
// does not count, because an abandoned topic usually has one with lag.
func waitingGroups(ctx context.Context, c *ops.Client) (map[string]string, error) {
	admin := c.Groups()
	listed, err := admin.List(ctx)
	if err != nil {
		return nil, err
	}

	var names []string
	for _, g := range listed {
		if g.State != "Empty" || strings.EqualFold(g.GroupType, string(groupadmin.Share)) {
			names = append(names, g.Group)
		}
	}
	groups, err := admin.Describe(ctx, names...)
	if err != nil {
		return nil, err
	}

	reasons := make(map[string]string)
	var queues []groupadmin.Group
	for _, g := range groups {
		for topic := range g.Topics() {
			reasons[topic] = fmt.Sprintf("a member of group %.200q subscribes to it", g.Name)
		}
		if g.Type == groupadmin.Share {
			queues = append(queues, g)
		}
	}

	backlogs, err := admin.Lag(ctx, queues)
	for _, q := range queues {
		for _, p := range backlogs[q.Name] {
			if p.Lag > 0 || p.End < 0 {
				reasons[p.Topic] = fmt.Sprintf("queue %.200q may have unfinished jobs", q.Name)
			}
		}
	}
	return reasons, err
}
