// Package retention decides which of a partition's oldest segments may be deleted. It is pure.
package retention
