// Package views tests view topics and lookups on three brokers of the built binary, with consumer groups, retention,
// kill -9 and reassignment. It contains only tests.
package views
