// Package grants compares ACLs with the client history. Suggest finds the ACLs that the clients need, and Judge finds the
// clients that a change of ACLs would deny. Both decide with package acl, as a broker does, and only inform an operator.
//
// The functions are pure, and the package starts no goroutine.
package grants
