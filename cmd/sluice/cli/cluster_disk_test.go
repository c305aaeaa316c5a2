package cli

import "testing"

// TestDiskFull: all that a producer sees of a full disk is that nothing is acknowledged, so health and produce name it.
func TestDiskFull(t *testing.T) {
	isolated(t, func(t *testing.T) {
		start(t, "sluice.disk.reserve.bytes=4611686018427387904").script("disk_full")
	})
}
