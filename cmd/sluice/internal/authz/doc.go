// Package authz is the authorizer that Kafka requests, HTTP requests and peers share. It applies the broker's
// settings and the current ACLs, and writes denials to the audit log. It caches nothing, so a change of the ACLs
// applies to the next check.
//
// A Lease bounds how long the users and ACLs may be outdated. It renews itself on a timer.
//
// This package starts no goroutine.
package authz
