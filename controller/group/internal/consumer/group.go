package consumer

import (
	"cmp"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/group/internal/assign"
	"github.com/sluicelog/sluice/controller/group/internal/classic"
	"github.com/sluicelog/sluice/controller/group/internal/shard"
	"github.com/sluicelog/sluice/kafkaproto"
)

// group implements shard.Group. The embedded plan provides Subscribed.
type group struct {
	*assign.Plan
	machine *Machine
	id      string
	members map[string]*member
	regexes map[string]*resolvedRegex

	// The indexes count instead of naming a member, because members can overlap during the replay of a compacted log.
	owners         assign.Counts[assign.Partition]
	assignorVotes  assign.Counts[string]
	regexUsers     assign.Counts[string]
	offered        assign.Counts[string] // protocol names of classic members
	classicMembers int
	static         map[string]*member // by instance ID
}

func (m *Machine) newGroup(id string) *group {
	return &group{
		Plan: assign.NewPlan(m.env, &layout, id), machine: m, id: id,
		members: map[string]*member{}, static: map[string]*member{}, regexes: map[string]*resolvedRegex{},
		owners: assign.Counts[assign.Partition]{}, assignorVotes: assign.Counts[string]{},
		regexUsers: assign.Counts[string]{}, offered: assign.Counts[string]{},
	}
}

func (g *group) settings() Settings { return g.machine.settings(g.id) }

func (g *group) sortedMembers() []*member {
	return slices.SortedFunc(maps.Values(g.members), func(a, b *member) int { return cmp.Compare(a.id, b.id) })
}

func (g *group) ensureMember(id string) *member {
	mb := g.members[id]
	if mb == nil {
		mb = &member{id: id}
		mb.session.Fire = func(*shard.Env) { g.leave(mb, shard.SessionTimeout) }
		mb.rebalance.Fire = func(*shard.Env) { g.leave(mb, shard.RebalanceTimeout) }
		g.members[id] = mb
		g.count(1, &mb.metadata)
	}
	return mb
}

// lookup finds a member and verifies its instance ID, unless that is empty.
func (g *group) lookup(id, instance string) (*member, error) {
	mb := g.members[id]
	if instance != "" {
		mb = g.static[instance]
	}
	switch {
	case mb == nil:
		return nil, shard.UnknownMember(g.id, id)
	case mb.id != id:
		return nil, kafkaproto.Faultf(kerr.FencedInstanceID, "Instance ID %.255s now belongs to member %.255s.", instance, mb.id)
	}
	return mb, nil
}

// checkSize rejects a join that would add a member to a full group.
func (g *group) checkSize(id, instance string) error {
	if limit := g.settings().MaxSize; len(g.members) >= limit && g.members[id] == nil && g.static[instance] == nil {
		return shard.GroupFull(shard.Consumer, limit)
	}
	return nil
}

func (g *group) count(delta int, d *metadata) {
	g.Subscribe(delta, d.topics)
	g.assignorVotes.Add(delta, d.assignor)
	g.regexUsers.Add(delta, d.regex)
	for _, o := range d.offers {
		g.offered.Add(delta, o.Name)
	}
	if d.isClassic() {
		g.classicMembers += delta
	}
}

func (g *group) setMetadata(mb *member, next metadata) {
	if g.static[mb.instance] == mb {
		delete(g.static, mb.instance)
	}
	if next.instance != "" {
		g.static[next.instance] = mb
	}
	g.count(-1, &mb.metadata)
	g.count(1, &next)
	mb.metadata = next
}

func (g *group) setAssignment(mb *member, next assignment) {
	g.owners.Add(-1, slices.Concat(mb.assigned, mb.revoking)...)
	g.owners.Add(1, slices.Concat(next.assigned, next.revoking)...)
	mb.assignment = next
}

func (g *group) writeMetadata(mb *member, next metadata) {
	g.setMetadata(mb, next)
	g.Write(metadataRecord, mb.id, next.encode())
}

func (g *group) writeAssignment(mb *member, next assignment) {
	next.trackEpochs(next.assignedAt)
	g.setAssignment(mb, next)
	g.Write(assignmentRecord, mb.id, next.encode())
}

func (g *group) armSession(mb *member) {
	mb.heardAt = g.machine.env.Now.Steady
	g.machine.env.After(&mb.session, g.timeoutOf(mb))
}

func (g *group) timeoutOf(mb *member) int32 {
	if mb.isClassic() {
		return mb.sessionTimeout
	}
	return int32(g.settings().SessionTimeout.Milliseconds())
}

// Sessions implements shard.Group.
func (g *group) Sessions() (all []shard.Session) {
	for _, mb := range g.members {
		all = append(all, g.sessionOf(mb))
	}
	return all
}

func (g *group) sessionOf(mb *member) shard.Session {
	s := shard.Session{Member: mb.id, Client: mb.client, HeardAt: mb.heardAt, TimeoutMs: int64(g.timeoutOf(mb))}
	if !mb.isClassic() {
		s.IntervalMs = g.settings().HeartbeatInterval.Milliseconds()
	}
	return s
}

// admit returns the member for a join. A static member inherits the partitions of its instance under its new ID.
func (g *group) admit(id, instance string) *member {
	old := g.static[instance]
	if old == nil || old.id == id {
		return g.ensureMember(id)
	}
	inherited, assigned, target := old.metadata, old.assigned, g.Target(old.id)
	g.remove(old)
	mb := g.ensureMember(id)
	g.writeMetadata(mb, inherited)
	g.SetTarget(id, target)
	g.writeAssignment(mb, assignment{assigned: assigned})
	return mb
}

func (g *group) leave(mb *member, cause shard.Cause) {
	g.machine.env.Rebalances.Note(g.id, cause, mb.identity(), "")
	g.remove(mb)
	g.membersLeft()
}

func (g *group) membersLeft() {
	if !g.downgrade(true) {
		g.deleteUnusedRegexes()
		g.MemberLeft(len(g.members))
	}
}

// remove writes a member's tombstones. That of its metadata comes last and ends the member.
func (g *group) remove(mb *member) {
	g.Write(assignmentRecord, mb.id, nil)
	g.DeleteTarget(mb.id)
	g.Write(metadataRecord, mb.id, nil)
	g.forget(mb)
}

func (g *group) forget(mb *member) {
	g.setAssignment(mb, assignment{})
	g.setMetadata(mb, metadata{})
	g.count(-1, &mb.metadata)
	g.machine.env.Timers.Cancel(&mb.session)
	g.machine.env.Timers.Cancel(&mb.rebalance)
	if delete(g.members, mb.id); len(g.members) == 0 {
		g.owners = assign.Counts[assign.Partition]{} // a map never shrinks
	}
}

func (g *group) state() string {
	switch {
	case len(g.members) == 0:
		return "Empty"
	case g.Stale():
		return "Assigning"
	case !g.settled():
		return "Reconciling"
	}
	return "Stable"
}

// settled reports whether every member has its target assignment for the group epoch.
func (g *group) settled() bool {
	for _, mb := range g.members {
		if mb.state != stable || mb.epoch != g.Epoch {
			return false
		}
	}
	return true
}

// HasMember implements shard.Group.
func (g *group) HasMember(id string) bool { return g.members[id] != nil }

// PartitionBytes is the heap of an assigned partition: in the target, the assignment, assignedAt and owners.
const PartitionBytes = 160

// AssignmentBytes implements shard.Assigner.
func (g *group) AssignmentBytes() int { return g.Bytes(PartitionBytes) }

// Summary implements shard.Group.
func (g *group) Summary() shard.Summary {
	return shard.Summary{
		Type: shard.Consumer, ProtocolType: classic.ConsumerProtocol, State: g.state(),
		Members: len(g.members), Empty: len(g.members) == 0,
	}
}

// Delete implements shard.Group.
func (g *group) Delete() {
	for _, mb := range g.sortedMembers() {
		g.remove(mb)
	}
	g.deleteUnusedRegexes()
	g.Plan.Delete()
	delete(g.machine.groups, g.id)
}
