package group

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/group/internal/shard"
	"github.com/sluicelog/sluice/kafkaproto"
)

// dead is the state of a group that is not there.
const dead = "Dead"

// describeKnowsGroup is the version of DescribeGroups from which on a missing group is an error
// (KIP-1043).
const describeKnowsGroup = 6

// describeInput describes one group. The answer is a kmsg.DescribeGroupsResponseGroup.
type describeInput struct {
	version int16
	group   string
}

func (*describeInput) isInput() {}

func (m *Machine) describe(to coord.Ticket, in *describeInput) {
	out := kmsg.NewDescribeGroupsResponseGroup()
	out.Group = in.group
	if g := m.find(in.group); g == nil || g.Summary().Type != shard.Classic {
		out.State = dead
		if in.version >= describeKnowsGroup {
			out.ErrorCode = kerr.GroupIDNotFound.Code
			out.ErrorMessage = kafkaproto.Message(m.env.NotFound(in.group, shard.Classic))
		}
		m.env.Out.Reply(to, out)
		return
	}
	m.classic.Describe(&out)
	m.env.Out.Reply(to, out)
}

// listInput lists groups. The answer is a []kmsg.ListGroupsResponseGroup sorted by id.
type listInput struct {
	states, types []string // empty for all
	confirmed     bool     // a majority must confirm the leadership
}

func (*listInput) isInput() {}

func (m *Machine) list(to coord.Ticket, in *listInput) {
	var out []kmsg.ListGroupsResponseGroup
	hasState, hasType := listedOnce(in.states), listedOnce(in.types)
	for _, id := range m.sortedGroups() {
		g := m.find(id).Summary()
		if !hasState(g.State) || !hasType(string(g.Type)) {
			continue
		}
		e := kmsg.NewListGroupsResponseGroup()
		e.Group, e.ProtocolType = id, g.ProtocolType
		e.GroupState, e.GroupType = g.State, string(g.Type)
		out = append(out, e)
	}
	if in.confirmed {
		m.env.Out.ReplyCurrent(to, out)
	} else {
		m.env.Out.Reply(to, out)
	}
}

// listedOnce is listed with one search for each distinct value. A long filter would otherwise block the coordinator.
func listedOnce(filter []string) func(value string) bool {
	known := make(map[string]bool)
	return func(value string) bool {
		result, ok := known[value]
		if !ok {
			result = listed(filter, value)
			known[value] = result
		}
		return result
	}
}

// listed reports whether a filter lets a value through; case does not count.
func listed(filter []string, value string) bool {
	return len(filter) == 0 || slices.ContainsFunc(filter, func(f string) bool {
		return strings.EqualFold(f, value)
	})
}

// deleteGroup deletes an empty group with its offsets.
func (m *Machine) deleteGroup(id string) error {
	g := m.find(id)
	if g == nil {
		return kerr.GroupIDNotFound
	}
	if !g.Summary().Empty {
		return kerr.NonEmptyGroup
	}
	for _, k := range m.offsets.Keys(id, "") {
		m.offsets.Write(k, nil, nil)
	}
	g.Delete()
	delete(m.noted, id)
	delete(m.creations.runs, id)
	return nil
}

// stats copies what the metrics show. It omits abandoned groups and topics, whose lag would raise alerts forever.
func (m *Machine) stats() []GroupStats {
	var out []GroupStats
	for _, id := range m.sortedGroups() {
		abandoned := m.abandoned(id)
		if abandoned.Whole {
			continue
		}

		found := m.find(id)
		g := found.Summary()
		s := GroupStats{
			Group: id, State: g.State, Protocol: g.ProtocolType, Members: g.Members, Type: string(g.Type),
		}
		if g.Type == shard.Share {
			s.Shared = slices.Sorted(found.Topics())
			s.Idle = m.isIdle(found)
		} else if g.Members > 0 {
			s.Subscribed = slices.Sorted(found.Topics())
		}
		for _, k := range m.offsets.Keys(id, "") {
			if o := m.offsets.Committed(k); o != nil && !abandoned.has(k.Topic) {
				s.Offsets = append(s.Offsets, OffsetStats{
					Topic: k.Topic, Partition: k.Partition,
					Offset: o.Offset, Committed: o.Committed, Metadata: o.Metadata,
				})
			}
		}
		s.Offsets = m.withUnstarted(id, s.Offsets)
		out = append(out, s)
	}
	return out
}
