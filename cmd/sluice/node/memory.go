package node

import (
	"io/fs"
	"math"
	"strconv"
	"strings"
)

// leastPageCache is the lower bound of sluice.page.cache.bytes=-1.
const leastPageCache = 64 << 20

// pageCache is sluice.page.cache.bytes in bytes: -1 means half of the memory there is. If the operator has set a
// memory limit that takes more than the other half, the cache gets the rest, but at least a quarter: that much the garbage
// collector leaves by default. The result reserves nothing, because the kernel reclaims cached pages when the heap needs them.
func pageCache(configured, memoryLimit int64, root fs.FS) int64 {
	if configured >= 0 {
		return configured
	}

	total := memory(root)
	share := min(total/2, max(total-memoryLimit, total/4))
	return max(share, leastPageCache)
}

// chosenMemoryLimit returns sluice.memory.limit.bytes, or else GOMEMLIMIT, or 0 if the operator has set neither.
func chosenMemoryLimit(configured, goLimit int64) int64 {
	if configured > 0 {
		return configured
	}
	if goLimit == noGoLimit {
		return 0
	}
	return goLimit
}

// openFiles divides the files that the process may hold open: a quarter for sealed segments, where
// sluice.max.open.files does not say how many, half for partitions, which hold one each, and the rest for connections. A
// broker without files left could not even be asked what is wrong.
func openFiles(configured, limit int) (sealed, partitions int) {
	if configured == 0 {
		configured = mostSealedFiles
		if limit > 0 {
			configured = min(max(limit/4, 1), configured)
		}
	}
	return configured, limit / 2
}

// mostSealedFiles is more than consumers read at once.
const mostSealedFiles = 4096

// memory is what the machine has, or what the process's control group may use, in bytes; 0 where
// the system does not tell. root is the root of the file system.
func memory(root fs.FS) int64 {
	total := int64(0)
	info, _ := fs.ReadFile(root, "proc/meminfo") // unreadable: not told
	for line := range strings.Lines(string(info)) {
		if rest, ok := strings.CutPrefix(line, "MemTotal:"); ok {
			kb, _ := strconv.ParseInt(strings.TrimSpace(strings.TrimSuffix(strings.TrimSpace(rest), "kB")), 10, 53)
			total = kb << 10
		}
	}
	if limit := groupLimit(root); limit > 0 && (total == 0 || limit < total) {
		return limit
	}
	return total
}

// groupLimit is the lowest memory limit of the process's control group and those around it; 0: none.
func groupLimit(root fs.FS) int64 {
	limit := int64(math.MaxInt64)
	for _, dir := range controlGroups(root, "memory") {
		for _, n := range []int64{
			groupNumber(root, dir, "memory.max", ""), groupNumber(root, dir, "memory.high", ""),
			groupNumber(root, dir, "memory.limit_in_bytes", ""),
			groupNumber(root, dir, "memory.stat", "hierarchical_memory_limit "), // also of ancestors that a container cannot see
		} {
			if n > 0 {
				limit = min(limit, n)
			}
		}
	}
	if limit >= 1<<60 { // version 1 says "none" by a number
		return 0
	}
	return limit
}
