// Package testcert creates certificate authorities and certificates for tests. Its files are PEM and are removed when
// the test ends.
package testcert
