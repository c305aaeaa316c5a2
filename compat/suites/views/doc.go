// Package views tests view topics and lookups on three brokers, with consumer groups, retention, kill -9 and reassignment.
// It contains only tests.
package views
