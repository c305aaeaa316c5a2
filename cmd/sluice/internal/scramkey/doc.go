// Package scramkey salts and hashes SCRAM passwords, for the tools that set one and the broker that checks one.
//
// Goroutines: none.
package scramkey
