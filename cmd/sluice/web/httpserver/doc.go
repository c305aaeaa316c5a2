// Package httpserver is the HTTP server behind every HTTP address of a broker. A handler that is served by it gets the
// same limits as all others:
//
//	accept ──► port: a fair share of the connections for each client address     (port.go)
//	       ──► conn: a deadline for each write                                   (conn.go)
//	       ──► Site.Probes, which no limit per address rejects                   (server.go)
//	       └─► max.connections.per.ip, connection_creation_rate ──► Site.Handler (addresses.go)
//
// Package httpbudget charges the bodies and responses of both to the memory budget.
//
// Slots shares a scarce handler among addresses, and Logins limits failed logins. Package admin adds authentication and
// quotas. An API on addresses of its own is a Service, which admin.Server.Listen serves.
//
// Invariants:
//
//	H1  A client that stops sending or reading holds a connection or a slot for a bounded time.
//	H2  An address loses a connection with a request only if no address has more connections.
//
// Goroutines: one per address and those of net/http. Server.Stop ends them and waits.
package httpserver
