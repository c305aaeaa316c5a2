// Package kerberos implements both sides of SASL GSSAPI (RFC 4752, 4121 and 4120). An Acceptor verifies tickets with a
// keytab and never contacts a KDC. A Client gets tickets for the commands and for mirrors.
//
//	client                                acceptor
//	ticket and authenticator (AP-REQ)  ►
//	                                   ◄  AP-REP, only if the client asks; its next message is then empty
//	                                   ◄  signed offer: no security layer
//	signed choice                      ►
//
// No other package of the binary imports gokrb5. It supplies ASN.1, the keytab and PAC formats and the ciphers, and makes no decision.
//
// Invariants:
//
//	K1  A client's name comes from the encrypted part of its ticket, and its account's names from a PAC that the service's key has signed.
//	K2  An authenticator is accepted at most once by the exchanges that share a Replays.
//	K3  No error contains a key. The library's errors and panics can, so they are never passed on.
//	K4  A panic of the library fails one login.
//
// Goroutines: none.
package kerberos
