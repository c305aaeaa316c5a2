package streams

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/group/internal/shard"
	"github.com/sluicelog/sluice/kafkaproto"
)

// Result is the outcome of a successful heartbeat.
type Result struct {
	Response *kmsg.StreamsGroupHeartbeatResponse
	// Missing lists the internal topics that the caller should create. It must not be modified.
	Missing []kmsg.TopicInfo
}

// NewResponse returns a heartbeat response without a member. Its status list is empty, not null, as in Kafka.
func NewResponse() *kmsg.StreamsGroupHeartbeatResponse {
	resp := kmsg.NewPtrStreamsGroupHeartbeatResponse()
	resp.Status = []status{}
	return resp
}

// Heartbeat handles a request that passed CheckHeartbeat. A request that fails changes nothing.
func (p *Protocol) Heartbeat(req *kmsg.StreamsGroupHeartbeatRequest, client shard.Client) (Result, error) {
	if req.MemberEpoch == joinEpoch {
		g, m, err := p.join(req, client)
		if err != nil {
			return Result{}, err
		}
		return g.advance(m, req), nil
	}
	g := p.groups[req.Group]
	if g == nil {
		return Result{}, p.env.NotFound(req.Group, shard.Streams)
	}
	m, err := g.sender(req)
	if err != nil {
		return Result{}, err
	}
	if req.MemberEpoch < 0 {
		return g.leave(m, req, client), nil
	}
	if err := g.checkProgress(m, req); err != nil {
		return Result{}, err
	}
	if next := m.profile.updated(req, client); m.profile.equal(next) {
		g.refreshEpoch(&next, false, false)
	} else {
		if err := p.checkProfile(next); err != nil {
			return Result{}, err
		}
		g.refreshEpoch(&next, false, m.profile.needsNewEpoch(next))
		g.setProfile(m, next)
	}
	return g.advance(m, req), nil
}

func (g *group) sender(req *request) (*member, error) {
	m := g.members[req.MemberID]
	if req.InstanceID != nil {
		m = g.static[*req.InstanceID]
	}
	switch {
	case m == nil:
		return nil, kafkaproto.Faultf(kerr.UnknownMemberID, "member %.255q is not in the group", req.MemberID)
	case m.id != req.MemberID:
		return nil, kafkaproto.Faultf(kerr.FencedInstanceID, "instance ID %.255q belongs to member %.255q", m.profile.instance, m.id)
	}
	return m, nil
}

// checkProgress validates the epoch and tasks of a heartbeat. The previous epoch is valid if the member owns only
// assigned tasks, because the response that announced the current epoch may have been lost.
func (g *group) checkProgress(m *member, req *request) error {
	owned, now := ownedTasks(req), m.current
	unassigned := func(t task, r role) bool {
		return !now.tasks.has(t, r) && !now.tasks.has(t, active) // the lost response may have promoted a standby
	}
	if req.MemberEpoch != now.epoch && (req.MemberEpoch != now.previousEpoch || !owned.reported() || owned.contains(unassigned)) {
		return kafkaproto.Faultf(kerr.FencedMemberEpoch, "member epoch %d is not the current epoch %d; rejoin the group",
			req.MemberEpoch, now.epoch)
	}
	l := g.currentLayout()
	// A member can own a task that no longer exists if a topic was recreated with fewer partitions.
	if l.problem == nil && owned.contains(func(t task, _ role) bool { return !l.hasTask(t) && !slices.Contains(g.owners[t], m) }) {
		return invalidRequest("the member reports a task that is not in the topology")
	}
	return nil
}

func (g *group) noteShutdown(m *member, req *request) {
	if req.ShutdownApplication && g.shutdownBy == "" {
		g.shutdownBy = m.id
	}
}

func (g *group) leave(m *member, req *request, sender shard.Client) Result {
	g.noteShutdown(m, req)
	if req.MemberEpoch == leaveEpoch {
		g.remove(m, shard.HeartbeatLeaveCause(m.profile.client, sender))
	} else {
		g.setCurrent(m, assignment{epoch: staticLeaveEpoch, state: stateStable, tasks: m.current.tasks})
		// Static members stay in the group after a shutdown, which must not stop them again when they return.
		if g.shutdownBy != "" && !slices.ContainsFunc(g.sortedMembers(), func(m *member) bool { return m.current.epoch != staticLeaveEpoch }) {
			g.shutdownBy = ""
		}
	}
	resp := NewResponse()
	resp.MemberID, resp.MemberEpoch = m.id, req.MemberEpoch
	return Result{Response: resp}
}

// advance updates the assignments for a valid heartbeat and builds its response.
func (g *group) advance(m *member, req *request) Result {
	l, settings, owned := g.currentLayout(), g.settings(), ownedTasks(req)
	m.offsets = updatedOffsets(m.offsets, req.TaskOffsets, l)
	m.endOffsets = updatedOffsets(m.endOffsets, req.TaskEndOffsets, l)
	g.noteShutdown(m, req)
	delayed := g.refreshTarget()
	g.reconcile(m, owned)
	g.armSession(m)

	resp := NewResponse()
	resp.MemberID, resp.MemberEpoch = m.id, m.current.epoch
	resp.HeartbeatIntervalMillis = int32(settings.HeartbeatInterval.Milliseconds())
	resp.TaskOffsetIntervalMillis = int32(settings.TaskOffsetInterval.Milliseconds())
	resp.AcceptableRecoveryLag = settings.AcceptableRecoveryLag
	for _, s := range []*status{g.topologyStatus(m), delayed, l.problem, g.shutdownStatus(), g.tagStatus(m, req.Version)} {
		if s != nil {
			resp.Status = append(resp.Status, *s)
		}
	}
	// A member that reports other tasks may have missed the response with its assignment.
	if !m.informed || owned.reported() && !owned.matches(m.current.tasks) {
		lists := m.current.tasks.lists()
		resp.ActiveTasks, resp.StandbyTasks, resp.WarmupTasks = lists[active], lists[standby], lists[warmup]
		m.informed = true
	}
	g.addEndpoints(resp, m, req)
	return Result{Response: resp, Missing: l.missing}
}

func (g *group) topologyStatus(m *member) *status {
	if m.profile.topologyEpoch >= g.topology.epoch {
		return nil
	}
	return newStatus(statusStaleTopology, "The member has topology epoch %d, but the group has %d.", m.profile.topologyEpoch, g.topology.epoch)
}

func (g *group) shutdownStatus() *status {
	if g.shutdownBy == "" {
		return nil
	}
	return newStatus(statusShutdown, "Member %.255q requested the shutdown of the application.", g.shutdownBy)
}

func (g *group) tagStatus(m *member, version int16) *status {
	var missing []string
	for _, tag := range g.settings().RackAwareTags {
		if _, ok := m.profile.tags[tag]; !ok {
			missing = append(missing, "client.tag."+tag)
		}
	}
	if missing == nil || version == 0 { // version 0 clients do not know the status code
		return nil
	}
	return newStatus(statusMissingClientTags, "Rack-aware standby assignment needs the client settings %.1000s.", summarize(missing))
}
