package share

import (
	"cmp"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/group/internal/assign"
	"github.com/sluicelog/sluice/controller/group/internal/shard"
)

// group implements shard.Group. The embedded plan provides Subscribed.
type group struct {
	*assign.Plan
	machine       *Machine
	id            string
	members       map[string]*member
	deletingUntil int64 // monotonic time; see Machine.BeginDelete
	assignsAll    bool  // the setting under which the group was last assigned; false after a load
}

type member struct {
	id string
	metadata
	assignment
	session shard.Timer
	heardAt int64
}

// metadata is what a member reports about itself.
type metadata struct {
	rack   string
	client shard.Client
	topics []string // sorted
}

// assignment is what the coordinator last sent to a member.
type assignment struct {
	epoch, previousEpoch int32
	assigned             assign.Set
}

func (g *group) sortedMembers() []*member {
	return slices.SortedFunc(maps.Values(g.members), func(a, b *member) int { return cmp.Compare(a.id, b.id) })
}

func (g *group) ensureMember(id string) *member {
	mb := g.members[id]
	if mb == nil {
		mb = &member{id: id}
		mb.session.Fire = func(*shard.Env) { g.leave(mb, shard.SessionTimeout) }
		g.members[id] = mb
	}
	return mb
}

func (g *group) setMetadata(mb *member, next metadata) {
	g.Subscribe(-1, mb.topics)
	g.Subscribe(1, next.topics)
	mb.metadata = next
}

// Sessions implements shard.Group.
func (g *group) Sessions() (all []shard.Session) {
	settings := g.machine.settings(g.id)
	for _, mb := range g.members {
		all = append(all, shard.Session{
			Member: mb.id, Client: mb.client, HeardAt: mb.heardAt,
			TimeoutMs: settings.SessionTimeout.Milliseconds(), IntervalMs: settings.HeartbeatInterval.Milliseconds(),
		})
	}
	return all
}

func (g *group) armSession(mb *member) {
	mb.heardAt = g.machine.env.Now.Steady
	g.machine.env.After(&mb.session, int32(g.machine.settings(g.id).SessionTimeout.Milliseconds()))
}

func (g *group) leave(mb *member, cause shard.Cause) {
	g.machine.env.Rebalances.Note(g.id, cause, shard.Member{Client: mb.client, Protocol: shard.Share}, "")
	g.remove(mb)
	g.MemberLeft(len(g.members))
}

// remove writes a member's tombstones. That of its metadata comes last and ends the member.
func (g *group) remove(mb *member) {
	g.Write(assignmentRecord, mb.id, nil)
	g.DeleteTarget(mb.id)
	g.Write(metadataRecord, mb.id, nil)
	g.forget(mb)
}

func (g *group) forget(mb *member) {
	g.setMetadata(mb, metadata{})
	g.machine.env.Timers.Cancel(&mb.session)
	delete(g.members, mb.id)
}

// HasMember implements shard.Group.
func (g *group) HasMember(id string) bool { return g.members[id] != nil }

// AssignmentBytes implements shard.Assigner.
func (g *group) AssignmentBytes() int { return g.Bytes(32) }

// Summary implements shard.Group. A share group never expires, because its delivery state would be lost.
func (g *group) Summary() shard.Summary {
	s := shard.Summary{Type: shard.Share, ProtocolType: "share", State: "Stable", Members: len(g.members), Retain: true}
	if len(g.members) == 0 {
		s.State, s.Empty = "Empty", true
	}
	for _, mb := range g.members {
		if s.Assigning = mb.epoch != g.Epoch; s.Assigning {
			break
		}
	}
	return s
}

// Delete implements shard.Group.
func (g *group) Delete() {
	for _, mb := range g.sortedMembers() {
		g.remove(mb)
	}
	g.Plan.Delete()
	delete(g.machine.groups, g.id)
}

// CheckCommit implements shard.Group. A share group has no committed offsets.
func (g *group) CheckCommit(*shard.Commit) *kerr.Error { return kerr.GroupIDNotFound }

// CheckFetch implements shard.Group.
func (g *group) CheckFetch(*string, int32) *kerr.Error { return nil }

// CheckOffsetDelete implements shard.Group.
func (g *group) CheckOffsetDelete() *kerr.Error { return kerr.GroupIDNotFound }

// RetentionStart implements shard.Group. The last assignment of a group without members is from when it became empty.
func (g *group) RetentionStart(committed int64) (int64, bool) {
	return max(committed, g.AssignedAt), len(g.members) == 0
}
