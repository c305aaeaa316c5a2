// Package portshare lets peers and Kafka clients use one TCP port. Kafka's configuration has no other: admin clients
// connect to the controller listener, and a node with process.roles=broker has only client listeners.
//
// A Port peeks at the first bytes of each connection and passes the untouched socket to the peer transport or to the
// Kafka server. Each of them authenticates it by its own rules, so the choice grants nothing.
//
// Goroutines: one that accepts, and one for each connection that is not passed on yet, which backlog bounds. Closing
// the listener of Port.Peers waits for them.
package portshare
