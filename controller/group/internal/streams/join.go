package streams

import (
	"bytes"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/group/internal/shard"
	"github.com/sluicelog/sluice/kafkaproto"
)

// replaceTopology keeps the offsets, because the changelogs outlive the group: without its offsets, an application would
// add its input to its state a second time. The group's ID is a placeholder, so that no ID needs quoting for a shell.
const replaceTopology = "to replace it and keep the offsets, stop all instances and run: " +
	"sluice group seek APP-saved --to-group APP && sluice group delete APP --yes && sluice group seek APP --to-group APP-saved"

// join adds or resets the sender of a heartbeat with joinEpoch, and creates its group if necessary.
func (p *Protocol) join(req *request, client shard.Client) (*group, *member, error) {
	next := profile{}.updated(req, client)
	if err := p.checkProfile(next); err != nil {
		return nil, nil, err
	}
	encoded := newTopology(req.Topology.Epoch, req.Topology.Subtopologies).encode()
	if limit := p.env.RecordLimit(); len(encoded) > limit {
		return nil, nil, invalidTopology("the topology has %d bytes; the limit is %d", len(encoded), limit)
	}
	offered, err := decode(encoded, readTopology, nil) // shares no memory with the request
	if err != nil {
		return nil, nil, err
	}
	if g := p.groups[req.Group]; g != nil {
		err = g.checkJoin(req.MemberID, next, encoded)
	} else {
		err = p.env.Claim(req.Group, shard.Streams)
	}
	if err != nil {
		return nil, nil, err
	}
	g := p.ensureGroup(req.Group)
	if !g.stored.has(recordTopology) {
		g.topology, g.layout = offered, nil
		g.write(recordTopology, encoded)
	}
	return g, g.admit(req.MemberID, next), nil
}

func (p *Protocol) checkProfile(next profile) error {
	if size, limit := len(next.encode()), p.env.RecordLimit(); size > limit {
		return invalidRequest("the member's metadata has %d bytes; the limit is %d", size, limit)
	}
	return nil
}

func (g *group) checkJoin(id string, next profile, topology []byte) error {
	known, holder := g.members[id], g.static[next.instance]
	switch limit := g.settings().MaxSize; {
	case known == nil && holder == nil && len(g.members) >= limit:
		return kafkaproto.Faultf(kerr.GroupMaxSizeReached, "the group has reached group.streams.max.size (%d)", limit)
	case holder != nil && holder != known && holder.current.epoch > joinEpoch:
		return shard.UnreleasedInstance(next.instance, g.sessionOf(holder), g.env.Now.Steady)
	case known != nil && known.profile.instance != next.instance:
		return invalidRequest("member %.255q cannot change its instance ID", id)
	case g.stored.has(recordTopology) && next.topologyEpoch >= g.topology.epoch && !bytes.Equal(topology, g.topology.encode()):
		return invalidRequest("the topology differs from that of the group; %s", replaceTopology)
	}
	return nil
}

// admit returns the member, without tasks. It inherits the target of an earlier member with its ID or instance ID.
func (g *group) admit(id string, next profile) *member {
	if len(g.members) == 0 {
		g.assignAfter = g.env.Now.Steady + g.settings().InitialDelay.Milliseconds()
	}
	old := g.members[id]
	if old == nil {
		old = g.static[next.instance]
	}
	g.refreshEpoch(&next, old == nil, old != nil && old.profile.needsNewEpoch(next))
	if old != nil && old.id != id {
		g.erase(old)
	}
	m := g.ensureMember(id)
	g.setProfile(m, next)
	if old != nil {
		g.setTarget(m, old.target)
	}
	if m == old {
		g.setCurrent(m, assignment{epoch: joinEpoch, state: stateWaiting})
	}
	m.informed = false
	return m
}
