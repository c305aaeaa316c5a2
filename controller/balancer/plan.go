package balancer

import (
	"slices"
	"time"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/placement"
	"github.com/sluicelog/sluice/kafkaproto"
)

const (
	// busyEvery and idleEvery lie between two plans, while something moves and while nothing does.
	busyEvery, idleEvery = 3 * time.Second, 30 * time.Second
	// settling is how long a change of the brokers is left alone: others may follow, as when all start.
	settling = 3 * time.Second
)

// planner moves replicas.
type planner struct {
	// fenced is since when each broker is, as far as this one knows. It is kept by those that are not active,
	// too: a new controller does not begin to wait for a lost broker again.
	fenced map[kafkaproto.NodeID]time.Time
	nodes  []*meta.Node
	due    time.Time                   // of the next plan
	held   []reason                    // what was said last of why nothing moves
	stored map[kafkaproto.NodeID]int64 // bytes on each broker, when it was last looked at
	space  space
	image  *meta.Image // at the last step as the active controller
}

// reason tells what holds moves up by more than its numbers.
type reason struct {
	why     placement.Why
	broker  kafkaproto.NodeID
	measure placement.Measure
}

// watch sees that the brokers have changed.
func (p *planner) watch(now time.Time, nodes []*meta.Node) {
	if len(nodes) == len(p.nodes) && (len(nodes) == 0 || &nodes[0] == &p.nodes[0]) {
		return
	}
	p.nodes = nodes
	before := p.fenced
	p.fenced = make(map[kafkaproto.NodeID]time.Time)
	for _, n := range nodes {
		if n.Fenced {
			since, known := before[n.ID]
			if !known {
				since = now
			}
			p.fenced[n.ID] = since
		}
	}
	if soon := now.Add(settling); p.due.After(soon) {
		p.due = soon
	}
}

// watchRacks brings the next plan forward when the order of replicas may no longer follow sluice.leader.racks.
func (p *planner) watchRacks(now time.Time, s sight) {
	old := p.image
	p.image = s.image
	soon := now.Add(settling)
	if old == nil || old == s.image || !p.due.After(soon) {
		return
	}

	newDefault := !slices.Equal(old.LeaderRacks(nil, s.env.Static), s.image.LeaderRacks(nil, s.env.Static))
	hasRacks := func(c meta.Change) bool {
		return c.New != nil && len(s.image.LeaderRacks(c.New.Config, s.env.Static)) > 0
	}
	if newDefault || slices.ContainsFunc(meta.TopicChanges(old, s.image), hasRacks) {
		p.due = soon
	}
}

// plan decides what moves next, when it is time to.
func (p *planner) plan(now time.Time, s sight, l *loads) []decision {
	p.watchRacks(now, s)
	if now.Before(p.due) || !l.complete(s.image.Nodes()) {
		return nil
	}
	p.due = now.Add(idleEvery)
	c := p.cluster(now, s, l)
	if !s.balance {
		p.held = nil
		return nil
	}
	moving := 0
	for i := range c.Partitions {
		if c.Partitions[i].Moving {
			moving++
		}
	}
	limits := placement.DefaultLimits()
	limits.LostAfter = s.lostAfter
	if !s.traffic {
		limits.SmallRate = 0
	}
	out := grow(s, limits.Moves-moving)
	if len(out) == 0 {
		plan := placement.Next(c, limits)
		p.space.planned(plan.Moves, l)
		out = p.move(plan)
	}
	if moving+len(out) > 0 || now.Before(p.space.hurryUntil) {
		p.due = now.Add(busyEvery)
	}
	for _, since := range p.fenced { // who is waited for is not waited for longer than that
		if lost := since.Add(s.lostAfter); lost.After(now) && lost.Before(p.due) {
			p.due = lost
		}
	}
	return out
}

// cluster joins what the metadata, the leader table and the brokers' reports say.
func (p *planner) cluster(now time.Time, s sight, l *loads) placement.Cluster {
	c := s.image.Cluster()
	for i := range c.Brokers {
		b := &c.Brokers[i]
		if b.Fenced {
			b.Away = now.Sub(p.fenced[b.ID])
		} else {
			b.Fenced = !s.up(b.ID) // it will be, or comes back soon: nothing is put there meanwhile
		}
	}
	p.stored = make(map[kafkaproto.NodeID]int64, len(c.Brokers))
	var racks []string // of the topic at hand
	for i := range c.Partitions {
		part := &c.Partitions[i]
		part.Leader = s.leader(part.ID)
		if i == 0 || part.ID.Topic != c.Partitions[i-1].ID.Topic {
			racks = s.image.LeaderRacks(s.image.TopicByID(part.ID.Topic).Config, s.env.Static)
		}
		part.LeaderRacks = racks
		v := l.of[part.ID]
		part.Bytes = v.Bytes
		for _, n := range part.Replicas {
			p.stored[n] += v.Bytes
		}
	}
	p.space.describe(&c)
	l.rates.describe(&c)
	if len(l.of) > 2*len(c.Partitions) {
		l.forget(s.image)
	}
	return c
}

// grow gives internal topics the replicas that their settings ask for, once there are enough brokers.
func grow(s sight, atMost int) []decision {
	if atMost <= 0 {
		return nil
	}
	cmd := meta.GrowInternalTopics{Max: atMost}
	if records, _, err := s.image.Execute(cmd, s.env); err != nil || len(records) == 0 {
		return nil
	}
	return []decision{{cmd, []string{"raising the replication factor of internal topics: enough brokers are available"}}}
}

// move carries out a plan, and says why there is no more to it.
func (p *planner) move(plan placement.Plan) []decision {
	var cmd meta.AlterPartitionReassignments
	cmd.KeepFactor = true
	cmd.Add(plan.Moves...)
	var texts []string
	for _, m := range plan.Moves {
		texts = append(texts, m.String())
	}
	var held []reason
	for _, h := range plan.Held {
		r := reason{h.Why, h.Broker, h.Measure}
		held = append(held, r)
		if h.Why != placement.WhyLimit && h.Why != placement.WhyNotLasting && !slices.Contains(p.held, r) {
			texts = append(texts, h.String())
		}
	}
	p.held = held
	if len(plan.Moves) == 0 {
		if len(texts) == 0 {
			return nil
		}
		return []decision{{texts: texts}}
	}
	return []decision{{cmd, texts}}
}
