package node

import (
	"io/fs"
	"math"
	"path"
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

// groupLimit is the lowest memory limit of the process's control group and those around it, by
// version 2 of the interface (cgroups(7)) or version 1; 0: none.
func groupLimit(root fs.FS) int64 {
	limit := int64(math.MaxInt64)
	groups, _ := fs.ReadFile(root, "proc/self/cgroup") // unreadable: no groups
	for line := range strings.Lines(string(groups)) {
		parts := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(parts) != 3 {
			continue
		}
		base, files := "sys/fs/cgroup", []string{"memory.max", "memory.high"}
		switch parts[1] {
		case "":
		case "memory":
			base, files = "sys/fs/cgroup/memory", []string{"memory.limit_in_bytes"}
		default:
			continue
		}
		// In a container the group's own path may not be there: its root is mounted instead.
		for at := path.Join("/", parts[2]); ; at = path.Dir(at) {
			for _, file := range files {
				text, _ := fs.ReadFile(root, path.Join(base, strings.TrimPrefix(at, "/"), file)) // unreadable: no limit
				if n, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64); err == nil && n > 0 {
					limit = min(limit, n)
				}
			}
			if n := inheritedLimit(root, path.Join(base, at)); n > 0 {
				limit = min(limit, n)
			}
			if at == "/" {
				break
			}
		}
	}
	if limit >= 1<<60 { // version 1 says "none" by a number
		return 0
	}
	return limit
}

// inheritedLimit returns the lowest limit of a version 1 group and its ancestors, also of those that a container
// cannot see. It returns 0 for version 2, which has no such field.
func inheritedLimit(root fs.FS, group string) int64 {
	stat, _ := fs.ReadFile(root, path.Join(group, "memory.stat")) // unreadable: no limit
	for line := range strings.Lines(string(stat)) {
		if text, ok := strings.CutPrefix(line, "hierarchical_memory_limit "); ok {
			n, _ := strconv.ParseInt(strings.TrimSpace(text), 10, 64) // 0 if malformed
			return n
		}
	}
	return 0
}
