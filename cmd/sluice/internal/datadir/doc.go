// Package datadir keeps the owner and the modes of a data directory, for the broker and for the offline commands.
// It starts no goroutines.
package datadir
