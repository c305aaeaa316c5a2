package streams

import (
	"fmt"
	"iter"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/group/internal/shard"
	"github.com/sluicelog/sluice/controller/group/internal/wire"
)

// Protocol holds the streams groups of one shard.
type Protocol struct {
	env      *shard.Env
	settings func(group string) *config.StreamsSettings
	groups   map[string]*group
}

// New returns a protocol without groups. The settings function returns the current settings of a group.
func New(env *shard.Env, settings func(group string) *config.StreamsSettings) *Protocol {
	return &Protocol{env: env, settings: settings, groups: map[string]*group{}}
}

// Group implements shard.Protocol.
func (p *Protocol) Group(id string) shard.Group {
	if g := p.groups[id]; g != nil {
		return g
	}
	return nil
}

// GroupIDs implements shard.Protocol.
func (p *Protocol) GroupIDs() iter.Seq[string] { return maps.Keys(p.groups) }

func (p *Protocol) ensureGroup(id string) *group {
	g := p.groups[id]
	if g == nil {
		g = &group{
			protocol: p, env: p.env, id: strings.Clone(id),
			topology: newTopology(0, nil), metadata: initialMetadata, target: initialTarget,
			members: map[string]*member{}, static: map[string]*member{}, owners: owners{},
		}
		p.groups[g.id] = g
	}
	return g
}

// Apply implements shard.Protocol. Each key sets one part of the state, so the order of keys does not matter.
// A group or member exists while it has a record.
func (p *Protocol) Apply(key shard.Key, value []byte) (err error) {
	g := p.ensureGroup(key.Group)
	stored := &g.stored
	switch key.RecordType {
	case recordTopology:
		g.topology, err = decode(value, readTopology, newTopology(0, nil))
	case recordGroup:
		g.metadata, err = decode(value, readGroupMetadata, initialMetadata)
	case recordTargetMetadata:
		g.target, err = decode(value, readTargetMetadata, initialTarget)
	default:
		m := g.ensureMember(key.Name)
		stored, err = &m.stored, m.apply(key.RecordType, value)
	}
	stored.mark(key.RecordType, value != nil)
	if m := g.members[key.Name]; m != nil && m.stored == 0 {
		delete(g.members, m.id)
	}
	if g.stored == 0 && len(g.members) == 0 {
		delete(p.groups, g.id)
	}
	if err != nil {
		return fmt.Errorf("streams group %q, record type %d: %w", key.Group, key.RecordType, err)
	}
	return nil
}

func (m *member) apply(recordType int16, value []byte) (err error) {
	switch recordType {
	case recordMember:
		m.profile, err = decode(value, readProfile, profile{})
	case recordTarget:
		m.target, err = decode(value, readTarget, nil)
	case recordCurrent:
		m.current, err = decode(value, readAssignment, assignment{})
	default:
		err = wire.UnknownVersionError{What: "record key", Version: recordType}
	}
	return err
}

// Loaded implements shard.Protocol.
func (p *Protocol) Loaded() {
	for _, id := range slices.Sorted(p.GroupIDs()) {
		g := p.groups[id]
		g.replayed = true
		// The endpoint epoch is not stored. Starting from the time avoids the epochs that members have seen.
		g.endpoints.epoch = int32(p.env.Now.Wall % math.MaxInt32)
		for _, m := range g.sortedMembers() {
			if m.profile.instance != "" {
				g.static[m.profile.instance] = m
			}
			g.owners.add(m)
			g.armSession(m)
			g.armRevocation(m)
		}
	}
}
