// Package hostwatch lets Sluice's own clients leave a broker whose machine has vanished, without shortening any request timeout.
//
// A broker may take long over a request, or stop reading to throttle a client, but its kernel always responds. So when a
// client has waited for two seconds without a packet from a broker, the watcher tries a new TCP connection. If that gets neither
// an acceptance nor a refusal, and the broker stays silent, all connections to it fail with a timeout. The client then asks
// another broker for the new leader.
//
// On Linux, acknowledgements of data and of TCP keepalives count as packets, so a live broker rarely sees such a connection.
// A frozen process, or a broker behind a proxy that accepts connections, is left to the request timeouts, unless the
// client lets the watcher ask the other brokers (WatchWith).
//
// Goroutines: one for each broker with open connections. Closing the last connection ends it.
package hostwatch
