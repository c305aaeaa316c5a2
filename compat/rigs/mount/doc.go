// Package mount joins two file systems, so that a test can give a broker two disks that fail separately.
// It starts no goroutines.
package mount
