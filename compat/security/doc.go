// Package security tests authentication and authorization on the built binary with real clients.
// `make e2e` runs it.
package security
