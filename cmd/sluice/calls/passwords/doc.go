// Package passwords has the call with which an administrator compares a password with the stored credentials. A login
// would do that too, but a failed one raises alerts.
//
// The client first learns the salts, and then sends a proof for each. A proof is of no use for a login, and the broker
// reveals no hash.
//
// Goroutines: none.
package passwords
