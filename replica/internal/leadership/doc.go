// Package leadership decides when the leader of a partition gives way, and to whom. The table in rules.go has the reasons.
//
//	the engine collects Facts ──► Decide ──► Decision ──► the engine carries it out, a transfer when Turns allows it
//
// Raft itself ends a leadership that has lost its majority or meets a later term. That needs no decision.
//
// Two decisions are the engine's, because Facts need the group's lock, and a write that hangs holds it:
//
//   - sendWhileBlocked wakes the followers of such a leader, and they elect another. It is counted as WriteHung.
//   - stayingVoters says whether a shutdown waits for a partition, also during an election. It chooses no successor. Unlike
//     canLead it omits a broker that was never heard from, and includes a leaving voter, which still votes.
//
// Invariants:
//
//	L1  The first rule that applies and has a successor decides.
//	L2  A successor is a voter that stays in the partition and is online, on a broker that is neither down nor stopping.
//	L3  Only a leader that must leave chooses a successor that lags, because writes wait until that has caught up.
//	    Only one that cannot stay at all chooses a broker that refuses clients, and only if no other is left.
//	L4  Without a fault or a request, leadership only moves towards the front of the order of preference. So brokers that
//	    disagree about Facts.Ranked cannot pass it back and forth.
//
// The package is pure: it has no clock, lock or goroutine.
package leadership
