// Package leadership decides when the leader of a partition gives way, and to whom. The table in rules.go has every reason.
//
//	the engine collects Facts ──► Decide ──► Decision ──► the engine carries it out, a transfer when Turns allows it
//
// Raft itself ends a leadership that has lost its majority or meets a later term. That needs no decision.
//
// Invariants:
//
//	L1  The first rule that applies and has a successor decides.
//	L2  A successor is a voter that stays in the partition and is online, on a broker that is neither down nor stopping.
//	L3  Only a leader that must leave chooses a successor that lags, because writes wait until that has caught up.
//	L4  Without a fault or a request, leadership only moves towards the front of the order of preference. So brokers that
//	    disagree about Facts.Ranked cannot pass it back and forth.
//
// The package is pure: it has no clock, lock or goroutine.
package leadership
