// Package security tests authentication, authorization and quotas on the built binary with real clients.
// `make e2e` runs it.
package security
