// Package authors declares the jobs that brokers run for a user, as a client lists and sets them. Package authz decides
// whether a job may run.
//
// Goroutines: none.
package authors
