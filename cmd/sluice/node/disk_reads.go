package node

import (
	"io/fs"
	"os"
	"strconv"
	"strings"
)

// diskReads returns the bytes that the kernel has read from devices for this process, or 0 if it does not tell.
// Only the kernel knows whether sendfile has found its pages in the cache, and how far it has read ahead.
func (m Machine) diskReads() int64 {
	root := m.ControlGroups
	switch {
	case root != nil:
	case m.Clock != nil: // A simulated machine shares its process with others.
		return 0
	default:
		root = os.DirFS("/")
	}

	text, _ := fs.ReadFile(root, "proc/self/io") // Each failure leaves 0.
	_, rest, _ := strings.Cut(string(text), "\nread_bytes: ")
	number, _, _ := strings.Cut(rest, "\n")
	bytes, _ := strconv.ParseInt(number, 10, 64)
	return bytes
}
