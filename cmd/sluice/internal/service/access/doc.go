// Package access manages SCRAM users and ACLs.
// It follows the rules of package service and starts no goroutine.
package access
