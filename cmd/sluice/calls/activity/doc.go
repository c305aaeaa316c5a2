// Package activity holds the live data that the Kafka protocol does not expose: recent throughput and
// lag, the state of queues, client connections, rebalances, and decisions about clients.
//
// Each broker keeps its own History in memory. The broker that renders a page sends a Query to the others (Method, as
// JSON) and adds up their reports. Samples are aligned to wall-clock slots, so brokers need no coordination. A Report
// passes Restrict before a user sees it. Decisions are not part of a Report: a client asks each broker for them.
//
// This package starts no goroutine.
package activity
