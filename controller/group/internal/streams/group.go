package streams

import (
	"maps"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/group/internal/shard"
)

// groupMetadata is the group epoch and the inputs of the assignment that it covers.
type groupMetadata struct {
	epoch             int32
	topicsHash        int64
	validatedTopology int32 // the topology epoch if all topics are ready, otherwise -1
	standbys, tags    string
}

// targetMetadata identifies the target assignment.
type targetMetadata struct {
	epoch    int32
	computed int64 // Unix milliseconds
}

// A new group is at epoch 1 with an empty target, so that a waiting member has an epoch other than joinEpoch.
var (
	initialMetadata = groupMetadata{epoch: 1, validatedTopology: -1}
	initialTarget   = targetMetadata{epoch: 1}
)

type group struct {
	protocol *Protocol
	env      *shard.Env
	id       string

	stored   recordSet
	topology *topology
	metadata groupMetadata
	target   targetMetadata
	members  map[string]*member

	static      map[string]*member // by instance ID
	owners      owners
	layout      *layout // cache of currentLayout
	endpoints   endpointVersion
	assignAfter int64  // end of the initial rebalance delay, on the monotonic clock
	shutdownBy  string // the member that requested a shutdown
	replayed    bool   // the target comes from the log and may be incomplete
}

func (g *group) settings() *config.StreamsSettings { return g.protocol.settings(g.id) }

func (g *group) currentLayout() *layout {
	if topics := g.env.Topics(); g.layout == nil || g.layout.version != topics.Version() {
		g.layout = newLayout(g.topology, topics)
	}
	return g.layout
}

func (g *group) sortedMembers() []*member {
	return slices.SortedFunc(maps.Values(g.members), func(a, b *member) int { return strings.Compare(a.id, b.id) })
}

func (g *group) write(recordType int16, value []byte) {
	g.stored.mark(recordType, value != nil)
	g.env.Write(shard.Key{RecordType: recordType, Group: g.id}, value)
}

func (g *group) writeMember(m *member, recordType int16, value []byte) {
	m.stored.mark(recordType, value != nil)
	g.env.Write(shard.Key{RecordType: recordType, Group: g.id, Name: m.id}, value)
}

// bumpEpoch invalidates the target. It precedes the records of the change, in case only a prefix of them commits.
func (g *group) bumpEpoch() {
	g.metadata.epoch++
	g.write(recordGroup, g.metadata.encode())
}

func (g *group) ensureMember(id string) *member {
	m := g.members[id]
	if m == nil {
		m = &member{id: strings.Clone(id)}
		m.session.Fire = func(*shard.Env) { g.remove(m, shard.SessionTimeout) }
		m.revocation.Fire = func(*shard.Env) { g.remove(m, shard.RebalanceTimeout) }
		g.members[m.id] = m
	}
	return m
}

// remove removes a member that left or timed out. Its tasks move at the next heartbeat of another member.
func (g *group) remove(m *member, cause shard.Cause) {
	g.env.Rebalances.Note(g.id, cause, m.profile.identity(), "")
	g.bumpEpoch()
	g.erase(m)
	if len(g.members) == 0 {
		g.shutdownBy, g.owners = "", owners{} // a map never shrinks
		g.setTargetMetadata(0)
	}
}

func (g *group) erase(m *member) {
	for _, recordType := range []int16{recordCurrent, recordTarget, recordMember} {
		g.writeMember(m, recordType, nil)
	}
	g.env.Timers.Cancel(&m.session)
	g.env.Timers.Cancel(&m.revocation)
	g.owners.remove(m)
	g.endpoints.touch(m)
	delete(g.static, m.profile.instance)
	delete(g.members, m.id)
}

func (g *group) setProfile(m *member, p profile) {
	g.endpoints.touch(m)
	m.profile = p
	g.endpoints.touch(m)
	if p.instance != "" {
		g.static[p.instance] = m
	}
	g.writeMember(m, recordMember, p.encode())
}

func (g *group) setCurrent(m *member, next assignment) {
	if m.current.equal(next) {
		return
	}
	if !maps.Equal(m.current.tasks, next.tasks) {
		m.informed = false
		g.endpoints.touch(m)
	}
	g.owners.remove(m)
	m.current = next
	g.owners.add(m)
	g.armRevocation(m)
	g.writeMember(m, recordCurrent, next.encode())
}

// Sessions implements shard.Group.
func (g *group) Sessions() (all []shard.Session) {
	for _, m := range g.members {
		all = append(all, g.sessionOf(m))
	}
	return all
}

func (g *group) sessionOf(m *member) shard.Session {
	settings := g.settings()
	return shard.Session{
		Member: m.id, Client: m.profile.client, HeardAt: m.heardAt,
		TimeoutMs: settings.SessionTimeout.Milliseconds(), IntervalMs: settings.HeartbeatInterval.Milliseconds(),
	}
}

func (g *group) armSession(m *member) {
	m.heardAt = g.env.Now.Steady
	g.env.After(&m.session, int32(g.settings().SessionTimeout.Milliseconds()))
}

func (g *group) armRevocation(m *member) {
	if m.current.state == stateRevoking {
		g.env.After(&m.revocation, m.profile.rebalanceTimeout)
	} else {
		g.env.Timers.Cancel(&m.revocation)
	}
}

func (g *group) state() string {
	switch {
	case len(g.members) == 0:
		return "Empty"
	case g.metadata.validatedTopology != g.topology.epoch:
		return "NotReady"
	case g.metadata.epoch > g.target.epoch:
		return "Assigning"
	}
	for _, m := range g.members {
		if !m.current.reached(g.target.epoch) {
			return "Reconciling"
		}
	}
	return "Stable"
}

// HasMember implements shard.Group.
func (g *group) HasMember(id string) bool { return g.members[id] != nil }

// AssignmentBytes implements shard.Assigner. A replica of a task is in the target, the assignment and owners.
func (g *group) AssignmentBytes() (bytes int) {
	const taskBytes, offsetBytes = 240, 56
	if len(g.members) == 0 || g.topology == nil {
		return 0
	}
	for _, n := range g.currentLayout().taskCounts {
		bytes += taskBytes * int(n) * min(1+g.settings().StandbyReplicas, len(g.members))
	}
	for _, m := range g.members {
		bytes += offsetBytes * (len(m.offsets) + len(m.endOffsets))
	}
	return bytes
}

// Summary implements shard.Group.
func (g *group) Summary() shard.Summary {
	return shard.Summary{
		Type: shard.Streams, ProtocolType: string(shard.Streams), State: g.state(), Members: len(g.members), Empty: len(g.members) == 0,
	}
}

// Delete implements shard.Group.
func (g *group) Delete() {
	for _, m := range g.sortedMembers() {
		g.erase(m)
	}
	for _, recordType := range []int16{recordTargetMetadata, recordGroup, recordTopology} {
		g.write(recordType, nil)
	}
	delete(g.protocol.groups, g.id)
}
