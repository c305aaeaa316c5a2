// Package datadir has the rules by which the broker and the offline commands use a data directory: its owner, the modes
// of its files, the mount that it needs, and one descriptor for all access.
// It starts no goroutines.
package datadir
