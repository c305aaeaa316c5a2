// Package remoteadmin is what a broker tells operators about object storage: the responses to RemoteStorage, and the
// problems and metrics. The caller authorizes each request.
//
// Goroutines: a loop checks the controllers. Verification runs on the caller's goroutine, for at most
// verifiers callers at a time.
package remoteadmin
