package backup

import (
	"fmt"
	"slices"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
)

// withholdPositions removes from a backup the groups that get no position in a restored topic: all of them, or those that
// no longer have one in a topic that still exists. A restore must not recreate a group that was deleted on purpose. It
// returns the latter. A group whose coordinator does not respond keeps its positions.
func (src *source) withholdPositions(img *meta.Image, live collected, topic kafkaproto.TopicID, all bool) (left []string) {
	if all {
		src.groups = nil
		return nil
	}
	if img.TopicByID(topic) == nil {
		return nil
	}

	reading := make(map[string]bool)
	for _, g := range live.groups {
		reading[g.id] = g.reads(topic)
	}

	src.groups = slices.DeleteFunc(src.groups, func(g groupState) bool {
		unknown := len(live.missing) > 0 && live.missing[shardOf(img, g.id)]
		gone := g.reads(topic) && !reading[g.id] && !unknown
		if gone {
			left = append(left, g.id)
		}
		return gone
	})
	return left
}

func (g groupState) reads(topic kafkaproto.TopicID) bool {
	return slices.ContainsFunc(g.positions, func(p position) bool { return p.Topic == topic })
}

// noteGroups says what a second topic means for the groups of the first.
func (p *topicPlan) noteGroups() {
	for _, id := range p.withheld {
		p.notes.lose("the positions of groups that no longer have one in the live topic", fmt.Sprintf("%.260q", id))
	}
	if p.wish.name == p.wish.topic {
		return
	}

	for _, g := range p.plan.groups {
		p.notes.change("groups that also get positions in the new topic, and so its lag, unless you pass --no-positions", fmt.Sprintf("%.260q", g.id))
	}
}
