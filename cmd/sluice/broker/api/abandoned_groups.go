package api

import (
	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/group"
)

// abandonedGroups omits the groups and topics that the client may not describe. A group with such a topic is not whole.
func (b *Broker) abandonedGroups(r *Request, _ calls.Empty) (visible []calls.AbandonedGroup) {
	reply := make(chan []group.Abandoned, 1)
	b.Groups.Abandoned(func(all []group.Abandoned) { reply <- all })

	for _, a := range <-reply {
		if !r.mayDescribe(acl.Group(a.Group)) {
			continue
		}

		g := calls.AbandonedGroup{Group: a.Group, UnusedMs: make(map[string]int64)}
		for _, t := range a.Topics {
			if !r.hides(t.Name) {
				g.UnusedMs[t.Name] = t.UnusedMs
			}
		}
		if len(g.UnusedMs) > 0 {
			g.Whole = a.Whole && len(g.UnusedMs) == len(a.Topics)
			visible = append(visible, g)
		}
	}
	return visible
}
