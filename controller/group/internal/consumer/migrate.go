package consumer

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/group/internal/assign"
	"github.com/sluicelog/sluice/controller/group/internal/classic"
	"github.com/sluicelog/sluice/controller/group/internal/wire"
	"github.com/sluicelog/sluice/kafkaproto"
)

// Both conversions write the new form of a group before they delete the old one. If the log ends in between, the shard
// keeps the classic form.

// upgrade converts the classic group that a heartbeat joins. Its members keep their partitions.
func (m *Machine) upgrade(h *Heartbeat) (*group, error) {
	old := m.classic.Export(h.Group)
	g, err := m.convert(h.Group, old)
	if err != nil {
		return nil, kafkaproto.Faultf(kerr.GroupIDNotFound, "Cannot upgrade classic group %.255s to a consumer group: %v.", h.Group, err)
	}
	if err := g.checkSize(h.MemberID, wire.Deref(h.InstanceID)); err != nil {
		return nil, err
	}
	m.groups[g.id] = g
	g.Start(max(old.Generation, assign.InitialEpoch))
	for _, mb := range g.sortedMembers() {
		g.writeMetadata(mb, mb.metadata)
		g.SetTarget(mb.id, mb.assigned)
		g.writeAssignment(mb, mb.assignment)
		g.armSession(mb)
	}
	g.Refresh(old.Rebalancing)
	m.classic.Release(g.id)
	return g, nil
}

// convert builds a consumer group in memory without changing the machine.
func (m *Machine) convert(id string, old *classic.Migration) (*group, error) {
	if !m.settings(id).Upgrade {
		return nil, errors.New("group.consumer.migration.policy does not allow it")
	}
	if old.ProtocolType != classic.ConsumerProtocol {
		return nil, errors.New("its protocol type is not consumer")
	}
	g, topics := m.newGroup(id), m.env.Topics()
	claims := make([]assign.Set, len(old.Members))
	for i := range old.Members {
		c := &old.Members[i]
		d, owned, err := classicMetadata(c, topics)
		if err != nil {
			return nil, fmt.Errorf("subscription of member %.255s: %w", c.ID, err)
		}
		if size := len(d.encode()); size > m.env.RecordLimit() {
			return nil, fmt.Errorf("member %.255s has %d bytes of metadata, the limit is %d", c.ID, size, m.env.RecordLimit())
		}
		assigned, err := decodeClassicAssignment(c.Assignment, topics)
		if err != nil {
			return nil, fmt.Errorf("assignment of member %.255s: %w", c.ID, err)
		}
		mb := g.ensureMember(c.ID)
		g.setMetadata(mb, d)
		g.setAssignment(mb, assignment{epoch: old.Generation, previousEpoch: old.Generation, assigned: assigned})
		claims[i] = owned
	}
	// During a cooperative rebalance, a member still reads partitions that are in no assignment.
	for i, claimed := range claims {
		mb := g.members[old.Members[i].ID]
		if unowned := g.available(mb, claimed); len(unowned) > 0 {
			next := mb.assignment
			next.assigned, old.Rebalancing = next.assigned.Union(unowned), true
			g.setAssignment(mb, next)
		}
	}
	return g, nil
}

// downgrade converts the group to a classic group if it has only classic members, and reports whether it did.
func (g *group) downgrade(rebalance bool) bool {
	if len(g.members) == 0 || g.classicMembers < len(g.members) || !g.settings().Downgrade {
		return false
	}
	next := &classic.Migration{ProtocolType: classic.ConsumerProtocol, Generation: g.Epoch, Rebalancing: rebalance}
	for _, mb := range g.sortedMembers() {
		next.Members = append(next.Members, classic.Migrant{
			ID: mb.id, Instance: mb.instance, Client: mb.client, Offers: mb.offers,
			RebalanceTimeout: mb.rebalanceTimeout, SessionTimeout: mb.sessionTimeout,
			Assignment: mb.classicAssignment(g.machine.env.Topics()),
		})
	}
	if !g.machine.classic.Import(g.id, next) {
		return false
	}
	g.Delete()
	return true
}
