// Package authn turns credentials into principals. It reads Kafka's SASL and JAAS settings and verifies passwords,
// SCRAM proofs, OAuth tokens, Kerberos tickets, delegation tokens and certificate subjects. Package api carries
// the SASL messages.
//
// Invariants:
//
//	U1  No error or log line contains a password, a key, a token or a SASL message.
//	U2  A client gets the same responses for an unknown user as for a wrong password.
//	U3  Load enforces a setting, warns that it has no effect, or fails.
//	U4  Clients cannot make the broker load an OAuth key set more than once a second, or hash passwords and
//	    decrypt tickets on more than half of its processors.
//
// Goroutines: none. A login runs on its caller's goroutine and may block on the key set.
package authn
