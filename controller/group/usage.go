package group

import (
	"cmp"
	"slices"

	"github.com/sluicelog/sluice/controller/group/internal/classic"
	"github.com/sluicelog/sluice/controller/group/internal/consumer"
	"github.com/sluicelog/sluice/controller/group/internal/shard"
	"github.com/sluicelog/sluice/controller/usage"
)

const (
	// sweepMs is how long a group or member that is gone may still be charged. A shard with many groups is swept less often.
	sweepMs, longestSweepMs = 2000, 60_000
	// shareStateBytes is charged to a share group for each partition of its topics.
	shareStateBytes = 1024
	// membershipBytes is charged to a group that has had members, and emptyClassicBytes instead once a classic one is empty.
	membershipBytes, emptyClassicBytes = 480, 288
	// topologyGrowth is how much larger a streams topology is in memory than in its request.
	topologyGrowth = 4
)

func (c Client) member() shard.Client { return shard.Client{ID: c.ID, Host: c.Host} }

// chargeGroup admits a request that may create a group. The group keeps payload bytes of it.
func (m *Machine) chargeGroup(u *usage.User, id string, payload int) error {
	if u != nil && !m.sweep.Armed() {
		m.env.After(&m.sweep, sweepMs)
	}
	if u != nil {
		m.limit = u.Limit
	}
	const ordinary = membershipBytes + 768 // An existing group may take this much at any limit.
	return m.env.Charges.ChargeTotal(u, usage.Group, usage.Thing{ID: id}, payload, u != nil && m.find(id) != nil, payload <= ordinary)
}

// joinsOrStays reports whether the sender of a heartbeat can be a member afterwards. Other requests are not charged: a
// negative epoch leaves the group, and a member that was removed must not use up the allowance of its successor (C7).
func (m *Machine) joinsOrStays(group, member string, epoch int32) bool {
	return epoch == 0 || epoch > 0 && m.hasMember(usage.Thing{ID: group, Name: member})
}

// chargeJoin admits a JoinGroup. A member ID that the group does not know is rejected later, except that a consumer
// group takes a dynamic member with any ID.
func (m *Machine) chargeJoin(u *usage.User, in *classic.JoinRequest) error {
	unknown := in.Member != "" && !m.hasMember(usage.Thing{ID: in.Group, Name: in.Member})
	takesAnyID := in.Instance == "" && m.consumer.HasMembers(in.Group)
	if unknown && !takesAnyID {
		return nil
	}
	return m.chargeMember(u, in.Group, cmp.Or(in.Member, in.NewID), 0, false)
}

// chargeMember admits a join or heartbeat. The topics are the new subscription of a consumer.
func (m *Machine) chargeMember(u *usage.User, group, member string, epoch int32, groupKeeps bool, topics ...string) error {
	if u == nil || !m.joinsOrStays(group, member, epoch) {
		return nil
	}
	m.heard = group
	payload := membershipBytes
	if groupKeeps {
		payload += topologyGrowth * u.RequestBytes
	}
	if err := m.chargeGroup(u, group, payload); err != nil {
		return err
	}
	if err := m.admitAssignment(u, group, topics); err != nil {
		return err
	}
	t := usage.Thing{ID: group, Name: member}
	return m.env.Charges.Charge(u, usage.Member, t, u.RequestBytes, m.hasMember(t))
}

// assignmentOf identifies the assignment of a group among its members.
func assignmentOf(group string) usage.Thing { return usage.Thing{ID: group, Partition: -1} }

func (m *Machine) assignmentBytes(group string) int {
	if g, ok := m.find(group).(shard.Assigner); ok {
		return g.AssignmentBytes()
	}
	return 0
}

// admitAssignment rejects a heartbeat before it enlarges an assignment beyond what a thing that exists may take.
// The first assignment of a group, also after a load, is admitted with its members.
func (m *Machine) admitAssignment(u *usage.User, group string, topics []string) error {
	charged := m.env.Charges.Bytes(usage.Member, assignmentOf(group))
	if charged == 0 || m.env.Charges.Used(u.Name, usage.Member) <= u.Limit {
		return nil
	}
	subscribed := 0
	for _, name := range topics {
		_, partitions, _ := m.env.Topics().Topic(name)
		subscribed += consumer.PartitionBytes * int(partitions)
	}
	if bytes := max(subscribed, m.assignmentBytes(group)); int64(bytes) > charged {
		return m.env.Charges.Charge(u, usage.Member, assignmentOf(group), bytes, true)
	}
	return nil
}

// chargeAssignment charges the assignment of a group to the group's user, as one more member.
func (m *Machine) chargeAssignment(group string, bytes int) {
	m.env.Charges.Set(m.env.Charges.Holder(usage.Group, usage.Thing{ID: group}), usage.Member, assignmentOf(group), int64(bytes))
}

// chargeShareTopics admits the delivery state that a share group will store for some topics.
func (m *Machine) chargeShareTopics(u *usage.User, group string, topics []string) (err error) {
	if u != nil && m.find(group) != nil {
		u = u.Established()
	}
	for i := 0; u != nil && err == nil && i < len(topics); i++ {
		if _, n, ok := m.env.Topics().Topic(topics[i]); ok {
			err = m.env.Charges.Charge(u, usage.Group, usage.Thing{ID: group, Name: topics[i]}, int(n)*shareStateBytes, false)
		}
	}
	return err
}

// ChargeShareGroup admits a request that sets the offsets of a share group, and may create the group.
func (s *Service) ChargeShareGroup(u *usage.User, group string, topics []string, done func(error)) {
	if u == nil {
		done(nil)
		return
	}
	update(s, group, func(m *Machine) (none struct{}, err error) {
		if err = m.chargeGroup(u, group, membershipBytes); err == nil {
			err = m.chargeShareTopics(u, group, topics)
		}
		return none, err
	}, func(_ struct{}, err error) { done(err) })
}

func (m *Machine) hasMember(t usage.Thing) bool {
	g := m.find(t.ID)
	return g != nil && g.HasMember(t.Name)
}

// unused reports whether a group has nothing to lose: no members, no offsets and no delivery state.
func (m *Machine) unused(id string) bool {
	g := m.find(id)
	if g == nil || m.offsets.Has(id) {
		return false
	}
	s := g.Summary()
	return s.Empty && !s.Retain
}

// sweepCharges frees the groups, members and topics that are gone, or that a failed request never created. A user
// past half of its allowance loses its unused groups now, instead of at the next cleanUp.
func (m *Machine) sweepCharges(*shard.Env) {
	var unused []string
	m.env.Charges.Sweep(usage.Group, func(t usage.Thing, user string) bool {
		if t.Name == "" {
			bytes, charged := m.assignmentBytes(t.ID), m.env.Charges.Bytes(usage.Member, assignmentOf(t.ID))
			if charged == 0 || int64(bytes) < charged { // Growth is left to admitAssignment.
				m.chargeAssignment(t.ID, bytes)
			}
			if g := m.classic.Group(t.ID); g != nil && g.Summary().Empty && !g.Summary().Retain {
				m.env.Charges.Resize(usage.Group, t, emptyClassicBytes+len(g.Summary().ProtocolType))
			}
			if m.limit > 0 && m.unused(t.ID) && m.env.Charges.Used(user, usage.Group) > m.limit/2 {
				unused = append(unused, t.ID)
			}
		}
		if t.Name != "" { // a topic of a share group
			if _, _, ok := m.env.Topics().Topic(t.Name); !ok {
				return true
			}
		}
		return m.find(t.ID) == nil
	})
	slices.Sort(unused)
	for _, id := range unused {
		m.find(id).Delete()
		m.env.Charges.Free(usage.Group, usage.Thing{ID: id})
	}
	m.env.Charges.Sweep(usage.Member, func(t usage.Thing, _ string) bool {
		return m.find(t.ID) == nil || t != assignmentOf(t.ID) && !m.hasMember(t)
	})
	if n := m.env.Charges.Len(usage.Group); n > 0 {
		m.env.After(&m.sweep, int32(min(max(sweepMs, n), longestSweepMs)))
	}
}

// Unloaded frees the charges of the shard and abandons its rebalances. The runtime calls it.
func (m *Machine) Unloaded() {
	m.env.Charges.Close()
	m.env.Rebalances.Abandon()
}
