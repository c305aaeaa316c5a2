package classic

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/group/internal/shard"
)

// Migration is a group that changes between the classic and the consumer protocol.
type Migration struct {
	ProtocolType string
	Generation   int32
	// Rebalancing is true if the assignments may not cover the subscriptions.
	Rebalancing bool
	Members     []Migrant
}

// Migrant is a member of a Migration. It has at least one offer.
type Migrant struct {
	ID, Instance                     string
	Client                           shard.Client
	RebalanceTimeout, SessionTimeout int32
	Offers                           []Offer
	Assignment                       []byte
}

// Export copies an existing group.
func (m *Machine) Export(id string) *Migration {
	g := m.groups[id]
	out := &Migration{ProtocolType: g.protoType, Generation: g.generation, Rebalancing: g.state != Stable}
	for _, mb := range g.members {
		out.Members = append(out.Members, Migrant{
			ID: mb.id, Instance: mb.instance, Client: shard.Client{ID: mb.clientID, Host: mb.host},
			RebalanceTimeout: mb.rebalanceTimeout, SessionTimeout: mb.sessionTimeout,
			Offers: mb.protocols, Assignment: mb.assignment,
		})
	}
	return out
}

// Release deletes an exported group and asks its waiting members to rejoin.
func (m *Machine) Release(id string) {
	g := m.groups[id]
	for _, mb := range g.members {
		if mb.join != 0 {
			m.joinFailed(mb.join, mb.id, kerr.RebalanceInProgress)
		}
		m.answerSync(mb, nil, kerr.RebalanceInProgress)
	}
	g.Delete()
}

// Import creates a group with at least one member. It returns false and changes nothing if the group exceeds a limit.
func (m *Machine) Import(id string, in *Migration) bool {
	g := m.getOrMake(id)
	g.protoType, g.generation = in.ProtocolType, in.Generation
	for i := range in.Members {
		c := &in.Members[i]
		m.applyMember(g, &MemberValue{
			ID: c.ID, Instance: c.Instance, ClientID: c.Client.ID, Host: c.Client.Host,
			RebalanceTimeout: c.RebalanceTimeout, SessionTimeout: c.SessionTimeout, Assignment: c.Assignment,
		})
		g.byID[c.ID].protocols = c.Offers
	}
	g.proto = g.vote()
	v := g.value(m.env.Now.Wall)
	if len(g.members) > m.cfg.MaxSize || v.Size() > m.env.RecordLimit() {
		m.endGroup(g)
		return false
	}
	if in.Rebalancing {
		// The record has no field for a pending rebalance. A placeholder member with no ID and no session timeout
		// expires as soon as another coordinator loads the group, which restarts the rebalance.
		v.Members = append(v.Members, MemberValue{
			Subscription: new(kmsg.ConsumerMemberMetadata).AppendTo(nil),
			Assignment:   new(kmsg.ConsumerMemberAssignment).AppendTo(nil),
		})
	}
	m.writeGroup(id, v)
	for _, mb := range g.members {
		m.armSession(mb)
	}
	if in.Rebalancing {
		m.sessionEnded(g.byID[""])
	}
	return true
}
