// Package volume mounts a real file system on a block device in memory. The device can have the limits of a cloud volume,
// or a volatile write cache that a power loss empties. It needs root, /dev/fuse and loop devices.
//
//	program ──▶ ext4 or XFS ──▶ loop device ──▶ FUSE ──▶ the device's process: limits, cache, memory
//
// The device's process is the program's own executable, so main or TestMain must call ServeIfAsked. It has a mount
// namespace of its own, and ends once the program has closed the volume or ended, and the file system is unmounted.
// A program that runs in its own mount namespace therefore leaves no mount and no device behind, even if it is killed.
//
// The package starts no goroutines in the program.
package volume
