package balancer

import (
	"fmt"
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
	outages outages
	copies  copies
	nodes   []*meta.Node
	due     time.Time                   // of the next plan
	held    []reason                    // what was said last of why nothing moves
	stored  map[kafkaproto.NodeID]int64 // bytes on each broker, when it was last looked at
	space   space
	// unplaced is that of the last plan.
	unplaced []placement.Unplaced
	image    *meta.Image // at the last step as the active controller
}

// reason tells what holds moves up by more than its numbers.
type reason struct {
	why     placement.Why
	broker  kafkaproto.NodeID
	measure placement.Measure
}

// watch sees that the brokers have changed.
func (p *planner) watch(now time.Time, s sight) {
	nodes := s.image.Nodes()
	if len(nodes) == len(p.nodes) && (len(nodes) == 0 || &nodes[0] == &p.nodes[0]) {
		return
	}
	p.nodes = nodes
	p.outages.see(now, s.image, s.lostAfter)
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
	if now.Before(p.due) || !l.complete(s.image.Nodes()) || p.space.awaitsReports(now, s) {
		return nil
	}
	p.due = now.Add(idleEvery)
	c := p.cluster(now, s, l)
	if !s.balance {
		p.held, p.unplaced = nil, nil
		return nil
	}

	moving := 0
	for i := range c.Partitions {
		if c.Partitions[i].Moving {
			moving++
		}
	}

	limits := placement.DefaultLimits()
	limits.LostAfter, limits.MinFree = s.lostAfter, s.minFree
	if !s.traffic {
		limits.SmallRate = 0
	}
	out := grow(s, &c, l, limits.Moves)
	if len(out) == 0 {
		plan := placement.Next(c, limits)
		p.space.planned(plan.Moves, l)
		p.copies.started(now, plan.Moves)
		p.unplaced = plan.Unplaced
		out = p.move(plan)
	}
	if moving+len(out) > 0 || now.Before(p.space.hurryUntil) {
		p.due = now.Add(busyEvery)
	}
	for _, since := range p.outages.fenced { // who is waited for is not waited for longer than that
		if lost := since.Add(s.lostAfter); lost.After(now) && lost.Before(p.due) {
			p.due = lost
		}
	}
	return out
}

// cluster joins what the metadata, the leader table and the brokers' reports say.
func (p *planner) cluster(now time.Time, s sight, l *loads) placement.Cluster {
	c := s.image.Cluster()
	p.outages.describe(now, c.Brokers)
	for i := range c.Brokers {
		b := &c.Brokers[i]
		b.Fenced = b.Fenced || !s.up(b.ID) // it will be, or comes back soon: nothing is put there meanwhile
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
	p.copies = p.copies.describe(now, &c, s.throttle)
	if len(l.of) > 2*len(c.Partitions) {
		l.forget(s.image)
	}
	return c
}

// move carries out a plan, and says why there is no more to it.
func (p *planner) move(plan placement.Plan) []decision {
	var cmd meta.AlterPartitionReassignments
	cmd.KeepFactor = true
	cmd.Add(plan.Moves...)
	var texts []string
	followers := 0
	for _, m := range plan.Moves {
		if m.Cause == placement.CauseSuccessor {
			followers++
		} else {
			texts = append(texts, m.String())
		}
	}
	if followers > 0 { // A large cluster has tens of thousands after an upgrade.
		texts = append(texts, fmt.Sprintf("reordering the followers of %d partitions, so that all brokers share those of a stopped one", followers))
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
