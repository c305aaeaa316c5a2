// Package kerberostest issues keytabs and tickets for tests, and serves as a KDC. It builds its messages with gokrb5's
// declarations, which package kerberos does not use. compat/suites/clients/kerberos tests with a real KDC.
//
// Invariant: a key depends only on its principal, version and type, so keytabs and tickets need no shared state.
//
// Goroutines: a KDC has one, which the end of the test stops.
package kerberostest
