package group

import (
	"slices"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/group/internal/classic"
	"github.com/sluicelog/sluice/controller/group/internal/consumer"
	"github.com/sluicelog/sluice/controller/group/internal/shard"
	"github.com/sluicelog/sluice/controller/group/internal/share"
	"github.com/sluicelog/sluice/controller/group/internal/streams"
)

// protocols holds the state machine of each group type in one shard.
type protocols struct {
	classic  *classic.Machine
	consumer *consumer.Machine
	share    *share.Machine
	streams  *streams.Protocol
	// all is in order of precedence, which matters only in findConflicts.
	all []registeredProtocol
	// superseded are groups whose ID belongs to another type. The first step after a load deletes them.
	superseded []shard.Group
}

type registeredProtocol struct {
	groupType shard.Type
	shard.Protocol
}

func (m *Machine) addProtocols() {
	m.classic = classic.New(&m.env, classic.Config{
		InitialDelayMs: m.cfg.InitialDelayMs, NewMemberJoinMs: m.cfg.NewMemberJoinMs,
		MaxSize: m.cfg.MaxSize, MaxPendingPerGroup: m.cfg.MaxPendingPerGroup,
	})
	m.consumer = consumer.New(&m.env, m.classic, m.cluster.consumerSettings)
	m.share = share.New(&m.env, func(id string) *config.ShareSettings { return &m.cluster.group(id).Share })
	m.streams = streams.New(&m.env, m.streamsSettings)
	m.all = []registeredProtocol{
		{shard.Classic, m.classic},
		{shard.Consumer, m.consumer},
		{shard.Share, m.share},
		{shard.Streams, m.streams},
	}
}

func (p *protocols) protocol(t shard.Type) shard.Protocol {
	for _, r := range p.all {
		if r.groupType == t {
			return r.Protocol
		}
	}
	return nil
}

// findConflicts looks for IDs that two protocols hold after replay. A migration writes the new form of a group before
// it deletes the old one, so a failover can leave both. The classic form wins: it is one record, and therefore complete.
func (p *protocols) findConflicts() {
	for i, later := range p.all[1:] {
		for _, id := range slices.Sorted(later.GroupIDs()) {
			if slices.ContainsFunc(p.all[:i+1], func(r registeredProtocol) bool { return r.Group(id) != nil }) {
				p.superseded = append(p.superseded, later.Group(id))
			}
		}
	}
}

func (p *protocols) resolveConflicts() {
	for _, g := range p.superseded {
		g.Delete()
	}
	p.superseded = nil
}

// find implements shard.Env.Find.
func (m *Machine) find(id string) shard.Group {
	for _, p := range m.all {
		if g := p.Group(id); g != nil {
			return g
		}
	}
	if m.offsets.Has(id) {
		return m.classic.OffsetsOnly(id)
	}
	return nil
}

func (m *Machine) sortedGroups() []string {
	ids := slices.Collect(m.offsets.GroupIDs())
	for _, p := range m.all {
		ids = slices.AppendSeq(ids, p.GroupIDs())
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}
