package classic

import (
	"cmp"
	"iter"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/group/internal/shard"
	"github.com/sluicelog/sluice/controller/group/internal/wire"
)

// HasMember implements shard.Group.
func (g *group) HasMember(id string) bool { return g.byID[id] != nil || g.joiners[id] != nil }

// Summary implements shard.Group.
func (g *group) Summary() shard.Summary {
	return shard.Summary{
		Type: shard.Classic, ProtocolType: g.protoType, State: g.state.String(), Members: len(g.members),
		Empty: g.state == Empty, Retain: len(g.joiners) > 0,
	}
}

// Topics implements shard.Group.
func (g *group) Topics() iter.Seq[string] { return maps.Keys(g.subscribed) }

// Sessions implements shard.Group. A member sends no heartbeats while it waits for a response.
func (g *group) Sessions() (all []shard.Session) {
	var joinEndsAt int64
	if g.state == PreparingRebalance {
		joinEndsAt = g.phaseEndsAt
	}

	var usualIntervalMs int64 // stands in for an unknown one
	for _, mb := range g.members {
		usualIntervalMs = max(usualIntervalMs, mb.longestInterval)
	}

	for _, mb := range g.members {
		if mb.join != 0 || mb.sync != 0 {
			continue
		}
		s := shard.Session{
			Member: mb.id, Client: shard.Client{ID: mb.clientID, Host: mb.host},
			HeardAt: mb.heardAt, TimeoutMs: int64(mb.sessionTimeout), IntervalMs: cmp.Or(mb.longestInterval, usualIntervalMs),
		}
		switch {
		case mb.pending:
			s.AwaitedUntil = g.phaseEndsAt
		case mb.instance == "":
			s.AwaitedUntil = joinEndsAt
		case g.state == PreparingRebalance: // A static member keeps its partitions beyond the join phase.
			s.AwaitedUntil = s.HeardAt + s.TimeoutMs
		}
		all = append(all, s)
	}

	for _, j := range g.joiners {
		all = append(all, shard.Session{
			Member: j.id, Client: j.client, HeardAt: j.issuedAt, TimeoutMs: j.timeoutMs, AwaitedUntil: joinEndsAt, Unused: true,
		})
	}
	return all
}

// Delete implements shard.Group.
func (g *group) Delete() { g.machine.writeGroup(g.id, nil) }

// CheckCommit implements shard.Group. A sender without generation, member and instance may commit while the group is
// empty, or at any time in a transaction. A member's commit extends its session.
func (g *group) CheckCommit(in *shard.Commit) *kerr.Error {
	if in.Epoch < 0 && g.state == Empty {
		return nil
	}
	if in.Epoch >= 0 || in.Member != "" || in.Instance != "" {
		if err := g.validate(in.Member, in.Instance); err != nil {
			return err
		}
		if in.Epoch != g.generation {
			return kerr.IllegalGeneration
		}
	} else if !in.Transactional && g.state != Empty {
		return kerr.UnknownMemberID
	}
	if !in.Transactional && g.state == CompletingRebalance {
		return kerr.RebalanceInProgress
	}
	if mb := g.byID[in.Member]; mb != nil && !in.Transactional {
		g.machine.armSession(mb)
	}
	return nil
}

// CheckFetch implements shard.Group.
func (g *group) CheckFetch(*string, int32) *kerr.Error { return nil }

// CheckOffsetDelete implements shard.Group. Only the subscriptions of consumers can be read.
func (g *group) CheckOffsetDelete() *kerr.Error {
	if g.state != Empty && g.protoType != ConsumerProtocol {
		return kerr.NonEmptyGroup
	}
	return nil
}

// RetentionStart implements shard.Group. The offsets of an empty group expire together, counted from the time it became
// empty. A group that never had members counts from each commit.
func (g *group) RetentionStart(committed int64) (int64, bool) {
	if g.protoType != "" && g.state == Empty && g.since >= 0 {
		return g.since, true
	}
	return committed, g.protoType == "" || g.state == Empty || g.state == Stable && g.subscribedKnown
}

// Describe fills in the state and members of the group that out names. An unknown group is reported as empty.
func (m *Machine) Describe(out *kmsg.DescribeGroupsResponseGroup) {
	g := m.groups[out.Group]
	if g == nil {
		g = &group{}
	}
	out.State, out.ProtocolType = g.state.String(), g.protoType
	if g.state == Stable {
		out.Protocol = g.proto
	}
	out.Members = make([]kmsg.DescribeGroupsResponseGroupMember, len(g.members))
	for i, mb := range g.members {
		rm := &out.Members[i]
		rm.MemberID, rm.InstanceID = mb.id, wire.Nullable(mb.instance)
		rm.ClientID, rm.ClientHost = mb.clientID, mb.host
		rm.MemberAssignment = mb.assignment
		if g.state == Stable {
			rm.ProtocolMetadata = mb.metadata(g.proto)
		}
	}
}

// AssignedPartitions returns how many partitions a topic has at least, by the assignment of a consumer group.
func (m *Machine) AssignedPartitions(id, topic string) (count int32) {
	g := m.groups[id]
	if g == nil || g.protoType != ConsumerProtocol {
		return 0
	}

	for _, mb := range g.members {
		r := wire.NewReader(mb.assignment)
		r.Int16()
		for n := r.Array(1); n > 0 && r.Err() == nil; n-- {
			if name, partitions := r.String(), r.Int32s(); name == topic && len(partitions) > 0 {
				count = max(count, slices.Max(partitions)+1)
			}
		}
	}
	return count
}
