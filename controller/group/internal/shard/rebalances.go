package shard

import (
	"maps"
	"slices"
	"strings"
)

// Cause is the reason for a rebalance. The values appear in logs and in the HTTP API.
type Cause string

// The causes of a rebalance.
const (
	Joined           Cause = "joined"
	Rejoined         Cause = "rejoined" // for example with another subscription
	Left             Cause = "left"
	TopicsChanged    Cause = "topics_changed"
	Evicted          Cause = "evicted" // by an administrator
	SlowPoll         Cause = "slow_poll"
	SessionTimeout   Cause = "session_timeout"
	RebalanceTimeout Cause = "rebalance_timeout"
	JoinTimeout      Cause = "join_timeout"
	// CoordinatorPaused replaces a timeout that the coordinator has noticed late: the member may not be at fault.
	CoordinatorPaused Cause = "coordinator_paused"
)

// Phase says how an Event relates to the rebalance of its group.
type Phase int8

// The phases. Only events that are Started or Extended have a cause.
const (
	Started Phase = iota
	Extended
	Completed
	Abandoned // the shard was unloaded
)

// Member identifies the member that caused a rebalance.
type Member struct {
	Client   Client
	Instance string
	// Protocol is Classic for a classic member of a consumer group.
	Protocol Type
}

// Event reports the progress of a rebalance. Its strings may be long and may belong to a request.
type Event struct {
	Group  string
	Phase  Phase
	Cause  Cause
	Member Member
	// Reason is the member's own explanation (KIP-800).
	Reason string
}

// Rebalances tracks which groups of a shard are rebalancing. It is not stored, and nothing depends on it.
type Rebalances struct {
	// Notify is called during a step, before its records are committed. If it is nil, nothing is tracked.
	Notify func(Event)
	// Late is true while overdue timers fire.
	Late bool

	running map[string]bool
	changed []string // the running groups that this step has changed
}

// Note reports that a member starts or extends a rebalance.
func (r *Rebalances) Note(group string, cause Cause, by Member, reason string) {
	if r.Notify == nil {
		return
	}
	if r.Late {
		cause = CoordinatorPaused
	}
	e := Event{Group: group, Phase: Extended, Cause: cause, Member: by, Reason: reason}
	if !r.running[group] {
		if r.running == nil {
			r.running = make(map[string]bool)
		}
		r.running[group], e.Phase = true, Started
	}
	r.touch(group)
	r.Notify(e)
}

// NoteEpoch is Note for a request that has raised the group epoch.
func (r *Rebalances) NoteEpoch(group string, joined, changed bool, by Member, reason string) {
	switch {
	case joined:
		r.Note(group, Joined, by, reason)
	case changed:
		r.Note(group, Rejoined, by, reason)
	default:
		r.Note(group, TopicsChanged, Member{}, "")
	}
}

// LeaveCause classifies an entry of a LeaveGroup request. An administrator names only the instance, or gives Java's reason.
func LeaveCause(memberID, reason string) Cause {
	switch {
	case strings.Contains(reason, "poll timeout has expired"):
		return SlowPoll
	case memberID == "" || strings.Contains(reason, "removed by an admin"):
		return Evicted
	}
	return Left
}

// HeartbeatLeaveCause classifies a heartbeat that leaves a group. LeaveGroup does not reach share and streams groups, so an
// administrator sends this heartbeat for the member, under another client ID.
func HeartbeatLeaveCause(member, sender Client) Cause {
	if member.ID != sender.ID {
		return Evicted
	}
	return Left
}

func (r *Rebalances) touch(group string) {
	if r.running[group] && (len(r.changed) == 0 || r.changed[len(r.changed)-1] != group) {
		r.changed = append(r.changed, group)
	}
}

// EndStep reports the rebalances that the step has completed. Every protocol writes a record when it completes one.
func (e *Env) EndStep() {
	r := &e.Rebalances
	for _, id := range r.changed {
		if g := e.Find(id); r.running[id] && (g == nil || g.Summary().settled()) {
			delete(r.running, id)
			r.Notify(Event{Group: id, Phase: Completed})
		}
	}
	e.Out, r.changed, r.Late = nil, nil, false
}

func (s Summary) settled() bool { return s.Empty || s.State == "Stable" && !s.Assigning }

// Abandon reports that the shard will not see its rebalances complete.
func (r *Rebalances) Abandon() {
	for _, id := range slices.Sorted(maps.Keys(r.running)) {
		r.Notify(Event{Group: id, Phase: Abandoned})
	}
}
