// Package headroom divides the disk reserve among the kinds of batches. The store applies the limits to its own disk, and a
// leader applies them to its followers' disks.
package headroom
