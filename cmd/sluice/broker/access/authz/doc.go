// Package authz is the authorizer that Kafka requests, HTTP requests and peers share. It applies the broker's
// settings and the current ACLs, and writes denials to the audit log. It caches no decision, so a change of the ACLs
// applies to the next check.
//
// A block (blocks.go) outranks every rule. Decide denies it each operation, and Admit rejects its logins and requests.
//
// Nodes compares the settings of the nodes, so that the laxest one is no way around the ACLs for administration.
//
// A Lease bounds how long the users and ACLs may be outdated. The assembly renews it.
//
// A job is work that brokers do after the request that set it up: a view, acked retention, a share
// filter under it, dead letters, a mirror, or the schema registry's replay of a topic.
// The metadata records its author, and jobs.go lists the permissions that each kind needs. The code that does the work
// asks before every step, and Survey reports from the same list. indirect.go has the rules for a job that is copied from
// another cluster, and for the schemas that a job opens. own_work.go keeps a job from giving its author more than
// the current login has.
//
// This package starts no goroutine.
package authz
