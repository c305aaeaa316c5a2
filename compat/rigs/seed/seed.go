package seed

import (
	"hash/crc32"
	"os/exec"
	"sync"
)

// OfCommit returns the seed of the commit that is checked out, or a fixed one in a tree without git.
func OfCommit() uint64 { return ofCommit() }

var ofCommit = sync.OnceValue(func() uint64 {
	commit, err := exec.Command("git", "rev-parse", "HEAD").Output()
	if err != nil {
		return 1
	}
	return uint64(crc32.ChecksumIEEE(commit))
})
