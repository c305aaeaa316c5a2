// Package pace limits the I/O rate of the cleaner and the scrubber. It has no goroutines.
package pace
