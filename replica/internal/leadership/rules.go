package leadership

import (
	"iter"
	"slices"
)

// Reason says why a leader gives way. It appears in the log and as a metric's label.
type Reason string

// The reasons, which the rules below explain.
const (
	Offline      Reason = "offline"
	Election     Reason = "election"
	FailedLink   Reason = "failed_link"
	Starved      Reason = "starved"
	WriteBlocked Reason = "write_blocked"
	Shutdown     Reason = "shutdown"
	NoClients    Reason = "refuses_clients"
	DiskFull     Reason = "disk_full"
	DiskSlow     Reason = "disk_slow"
	Reassignment Reason = "reassignment"
	Preferred    Reason = "preferred"
)

// WriteHung has no rule: the package's documentation says why.
const WriteHung Reason = "write_hung"

// Action is how a leader gives way.
type Action uint8

const (
	// Stay means that it does not.
	Stay Action = iota
	// Transfer blocks writes until the successor has every entry, and then tells it to campaign.
	Transfer
	// Yield tells the successor to campaign at once, because the leader cannot send it every entry.
	Yield
	// Resign steps down without a successor, and abstains from the election.
	Resign
)

type rule struct {
	reason    Reason
	action    Action
	successor func(*Facts) *Replica // nil for Resign
	// applies does not read Facts.Replicas. unless, if there is one, may.
	applies, unless func(*Facts) bool
}

// rules has the reasons for which a leader gives way, the most urgent first.
var rules = []rule{
	// The log is corrupt or has failed, and the replica is about to stop responding.
	{reason: Offline, action: Yield, successor: best,
		applies: func(f *Facts) bool { return f.Offline }},
	// A user or a coordinator has asked for a broker.
	{reason: Election, action: Transfer, successor: requested,
		applies: func(f *Facts) bool { return f.Request == Election }},
	// The controller reaches a broker only through another.
	{reason: FailedLink, action: Transfer, successor: requested,
		applies: func(f *Facts) bool { return f.Request == FailedLink }},
	// No majority has space for the uncommitted records. A leader with a shorter log discards them.
	{reason: Starved, action: Resign,
		applies: func(f *Facts) bool { return f.Starved },
		unless:  func(f *Facts) bool { return !f.othersCanElect(0) }},
	// The leader has entries that it cannot write, and that a transfer would wait for.
	{reason: WriteBlocked, action: Yield, successor: bestWithSpace,
		applies: func(f *Facts) bool { return f.Blocked && !f.DiskRetryPending }},
	// The broker is in controlled shutdown. Its transfer could not complete in the two cases above.
	{reason: Shutdown, action: Transfer, successor: best,
		applies: func(f *Facts) bool { return f.Stopping }},
	// The broker replicates, but closes the connections of clients.
	{reason: NoClients, action: Transfer, successor: bestServing,
		applies: func(f *Facts) bool { return f.Refusing }},
	// Clients would be rejected here, although the partition can continue. A new leader that starves waits to resign
	// instead, because it would pass on entries that cannot commit, possibly to a leader that has just resigned.
	{reason: DiskFull, action: Transfer, successor: bestWithSpace,
		applies: func(f *Facts) bool { return f.Full && !f.DiskRetryPending },
		unless:  func(f *Facts) bool { return !f.Ready && f.Starving && f.othersCanElect(1) }},
	// The leader admits writes at the rate of its own disk, and a majority has proved to be faster.
	{reason: DiskSlow, action: Transfer, successor: firstProven,
		applies: func(f *Facts) bool { return f.Slow && f.Trails && !f.DiskRetryPending }},
	// The leader is to be removed. It hands over before any replica goes, because its broker may stop at any time.
	{reason: Reassignment, action: Transfer, successor: best,
		applies: func(f *Facts) bool { return f.Ready && f.Leaving }},
	// A preferred replica can lead again (auto.leader.rebalance.enable).
	{reason: Preferred, action: Transfer, successor: firstAhead,
		applies: func(f *Facts) bool { return f.Ready && f.Placed && f.Settled && f.ahead() > 0 }},
}

// Decision is what a leader is to do. The zero value means that it stays.
type Decision struct {
	Action Action
	Reason Reason
	// Successor is the id of a replica, or 0 for Stay and Resign.
	Successor uint64
}

// Decide returns the action of the first rule that applies and has a successor.
func Decide(f *Facts) Decision {
	for _, r := range rules {
		if !r.applies(f) || (r.unless != nil && r.unless(f)) {
			continue
		}

		if r.successor == nil {
			return Decision{Action: r.action, Reason: r.reason}
		}
		if next := r.successor(f); next != nil {
			return Decision{Action: r.action, Reason: r.reason, Successor: next.ID}
		}
	}
	return Decision{}
}

// NeedsReplicas reports whether a decision can depend on Facts.Replicas. Usually it cannot, and they need not be collected.
func (f *Facts) NeedsReplicas() bool {
	return f.ahead() > 0 || slices.ContainsFunc(rules, func(r rule) bool { return r.applies(f) })
}

// Reasons returns the reasons in the order of the rules, and then WriteHung.
func Reasons() iter.Seq[Reason] {
	return func(yield func(Reason) bool) {
		for _, r := range rules {
			if !yield(r.reason) {
				return
			}
		}
		yield(WriteHung)
	}
}
