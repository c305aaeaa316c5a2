// Package access manages SCRAM users, ACLs and blocks.
// It follows the rules of package ops and starts no goroutine.
package access
