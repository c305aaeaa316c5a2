// Package aclwire converts ACLs from and to Kafka's messages, and declares the explanation of a decision.
//
// Goroutines: none.
package aclwire
