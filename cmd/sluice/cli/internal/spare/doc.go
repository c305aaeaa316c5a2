// Package spare opens connections to brokers before a command needs them.
//
// franz-go has a connection for each seed, each broker and each kind of request, and opens it at its first request. That takes two
// round trips, for TCP and ApiVersions, and more with TLS. A spare has made them in the background, while earlier requests were
// in flight. A broker sees the same requests as from franz-go, in the same order.
//
// A spare that fails is dropped without a trace, so every error that a user sees comes from an ordinary connection.
//
// Goroutines: one for each spare, until it is taken or expires, and one for Pool.Discover. Pool.Close waits for them.
package spare
