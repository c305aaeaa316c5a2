// Package queues tests group protocols and queues on the built binary with real clients.
// `make e2e` runs it.
package queues
