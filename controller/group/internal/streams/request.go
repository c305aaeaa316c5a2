package streams

import (
	"bytes"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/group/internal/shard"
	"github.com/sluicelog/sluice/controller/group/internal/wire"
	"github.com/sluicelog/sluice/kafkaproto"
)

// Member epochs with a special meaning in a request.
const (
	joinEpoch        = 0
	leaveEpoch       = -1
	staticLeaveEpoch = -2 // the member keeps its tasks until it returns or its session expires
)

type request = kmsg.StreamsGroupHeartbeatRequest

func invalidRequest(format string, args ...any) error {
	return kafkaproto.Faultf(kerr.InvalidRequest, format, args...)
}

func ownedTasks(req *request) taskLists {
	return taskLists{req.ActiveTasks, req.StandbyTasks, req.WarmupTasks}
}

// CheckHeartbeat performs the checks that do not depend on the state of a group.
func CheckHeartbeat(req *kmsg.StreamsGroupHeartbeatRequest) error {
	if err := checkStrings(req); err != nil {
		return err
	}
	owned := ownedTasks(req)
	switch {
	case req.MemberEpoch < staticLeaveEpoch:
		return invalidRequest("member epoch %d is below %d", req.MemberEpoch, staticLeaveEpoch)
	case req.MemberEpoch == staticLeaveEpoch && req.InstanceID == nil:
		return invalidRequest("member epoch %d requires an instance ID", staticLeaveEpoch)
	case owned.reported() != (req.StandbyTasks != nil) || owned.reported() != (req.WarmupTasks != nil):
		return invalidRequest("active, standby and warm-up tasks must be reported together")
	case (req.MemberEpoch == joinEpoch) != (req.Topology != nil):
		return invalidRequest("a heartbeat must have a topology if, and only if, the member is joining")
	case req.MemberEpoch != joinEpoch:
		return nil
	case req.RebalanceTimeoutMillis < 0:
		return invalidRequest("a joining member must set the rebalance timeout")
	case !owned.reported() || len(req.ActiveTasks)+len(req.StandbyTasks)+len(req.WarmupTasks) > 0:
		return invalidRequest("a joining member must report empty task lists")
	case req.Topology.Epoch < 0:
		return kafkaproto.Faultf(kerr.StreamsInvalidTopologyEpoch, "topology epoch %d is negative", req.Topology.Epoch)
	}
	return checkTopology(req.Topology.Subtopologies)
}

// checkStrings also bounds the strings that other clients receive, because Java clients cannot decode longer ones.
func checkStrings(req *request) error {
	for _, id := range []struct {
		name  string
		value *string
	}{{"group", &req.Group}, {"member", &req.MemberID}, {"instance", req.InstanceID}, {"rack", req.RackID}} {
		if id.value != nil && (strings.TrimSpace(*id.value) == "" || len(*id.value) > wire.MaxString) {
			return invalidRequest("the %s ID must not be blank or longer than %d bytes", id.name, wire.MaxString)
		}
	}
	longest := len(wire.Deref(req.ProcessID))
	if req.UserEndpoint != nil {
		longest = max(longest, len(req.UserEndpoint.Host))
	}
	for _, tag := range req.ClientTags {
		longest = max(longest, len(tag.Key), len(tag.Value))
	}
	if longest > wire.MaxString {
		return invalidRequest("a process ID, endpoint or client tag has %d bytes; the limit is %d", longest, wire.MaxString)
	}
	return nil
}

// updated returns the profile after a heartbeat. A null field is unchanged, unless the member is joining.
func (p profile) updated(req *request, client shard.Client) profile {
	if req.MemberEpoch == joinEpoch {
		p = profile{instance: strings.Clone(wire.Deref(req.InstanceID)), topologyEpoch: req.Topology.Epoch}
	}
	if p.client != client {
		p.client = shard.Client{ID: strings.Clone(client.ID), Host: client.Host}
	}
	if req.RackID != nil {
		p.rack = strings.Clone(*req.RackID)
	}
	if req.ProcessID != nil {
		p.process = strings.Clone(*req.ProcessID)
	}
	if req.RebalanceTimeoutMillis >= 0 {
		p.rebalanceTimeout = req.RebalanceTimeoutMillis
	}
	if e := req.UserEndpoint; e != nil {
		p.endpoint = &endpoint{strings.Clone(e.Host), e.Port}
	}
	if req.ClientTags != nil {
		p.tags = map[string]string{}
		for _, tag := range req.ClientTags {
			p.tags[strings.Clone(tag.Key)] = strings.Clone(tag.Value)
		}
	}
	return p
}

func (p profile) equal(q profile) bool { return bytes.Equal(p.encode(), q.encode()) }

// needsNewEpoch reports whether a change from p to q increases the group epoch. A static member may return with another
// client ID, host or rebalance timeout without that.
func (p profile) needsNewEpoch(q profile) bool {
	if p.instance != "" {
		p.client, p.rebalanceTimeout = q.client, q.rebalanceTimeout
	}
	return !p.equal(q)
}

// updatedOffsets returns the reported offsets of existing tasks, or old if the heartbeat reports none.
func updatedOffsets(old map[task]int64, reported []kmsg.TaskOffset, l *layout) map[task]int64 {
	if reported == nil {
		return old
	}
	offsets := map[task]int64{}
	for _, o := range reported {
		if l.hasTask(task{o.SubtopologyID, o.Partition}) {
			offsets[task{strings.Clone(o.SubtopologyID), o.Partition}] = o.Offset
		}
	}
	return offsets
}
