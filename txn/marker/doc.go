// Package marker brings the markers of decided transactions to their partitions, here and on other brokers.
//
//	coordinator.Service ── Work ──► Writer.Mark ── by leader ──┬─► Write ──► engine.Partition, group offsets
//	                                     ▲                     └─► queue per broker ── Call ──► Write, there
//	                                     └── done: those that have their marker
//	API 27 (an operator ends a hanging transaction) ──► WriteForClient ── asks the coordinators first
//
// Invariants:
//
//	K1  A partition counts as marked when its marker is committed, when a later epoch of the producer was seen
//	    there (what was open is closed then), or when its topic's deletion is committed (ruling 20): that the
//	    metadata here do not know a topic is no proof before they are as new as the question.
//	K2  One call at a time is on its way to each broker and lane; what comes meanwhile shares the next one.
//	K3  What is late ends nobody's next transaction (ruling 20): the epoch of an old client's producer does not
//	    tell them apart. Calls carry a number that goes up, and for each partition the epoch of the leader that is
//	    meant. A leader refuses a call when it has had a later one of the same shard's coordinator; and a marker
//	    that was for the leader of an earlier epoch, who may have been this broker.
//	K4  A partition that commits nothing holds up its own transactions: a call is answered without it, and the
//	    next markers for it go by a lane of their own, where calls wait as long as it takes.
//	K5  Markers reach only partitions of topics in the metadata, never the metadata log.
//
// Goroutines: one for each broker and lane that markers are on their way to. Writer.Close waits for them.
package marker
