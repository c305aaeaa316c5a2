// Package remoteadmin is what a broker tells operators about object storage: the responses to RemoteStorage, and the
// problems that /readyz and the cluster's health list. The caller authorizes each request.
//
// Goroutines: ControllerProblems waits for one per controller. Verification runs on the caller's goroutine, for at most
// verifiers callers at a time.
package remoteadmin
