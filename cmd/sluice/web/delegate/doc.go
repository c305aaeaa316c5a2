// Package delegate gives an authenticated HTTP caller a Kafka client that acts as the caller on every broker.
//
//	client ── pipe ─────────────────────────────────────► Kafka server of this broker
//	       └─ pipe ── one peer stream per request ── pipe ─► Kafka server of another broker
//
// The servers treat these connections like any other, so ACLs, quotas, limits and the audit log see the caller's
// principal and IP address. The client opens no socket and holds no credentials. A broker accepts the identity that
// another broker forwards, because an authenticated peer can already write to any partition.
//
// A forwarded request has a connection of its own and must have a response. The client therefore cannot produce with
// acks=0 or join a share group.
//
// Goroutines: two per connection to another broker. Closing the connection stops them and waits.
package delegate
