package node

import (
	"context"
	"io/fs"
	"log/slog"
	"math"
	"os"
	"runtime/debug"
	"strconv"
	"strings"
	"sync"

	"github.com/sluicelog/sluice/controller/config"
	budget "github.com/sluicelog/sluice/kafkaproto/memory"
)

const (
	minMemoryLimit = 64 << 20
	// runtimeAddressSpace is the address space that the binary and the Go runtime map without using it.
	runtimeAddressSpace = 1280 << 20
	noGoLimit           = math.MaxInt64
)

// initialGoLimit is GOMEMLIMIT, or the limit that an embedding program set before its first broker.
var initialGoLimit = sync.OnceValue(func() int64 { return debug.SetMemoryLimit(-1) })

// memoryLimit is the memory that the process may use.
type memoryLimit struct {
	bytes  int64
	source string
}

// limitMemory applies the memory limit to the garbage collector and the decoding budget, both of
// which are process-wide. It returns the settings with the defaults that follow from the limit.
func limitMemory(static *config.Static, logger *slog.Logger) *config.Static {
	goLimit := initialGoLimit()
	limit, known := findMemoryLimit(config.NewResolver(static).Broker().MemoryLimit, goLimit, os.DirFS("/"))
	if !known {
		return static
	}
	debug.SetMemoryLimit(limit.forCollector(goLimit))
	budget.SetLimit(limit.bytes)
	level := slog.LevelDebug
	if limit.bytes < budget.DefaultLimit { // the limit lowers some defaults
		level = slog.LevelInfo
	}
	logger.Log(context.Background(), level, "memory limit applied", "bytes", limit.bytes, "source", limit.source,
		"max_decoded_bytes", budget.MaxDecoded())
	return static.With("memory limit", limit.defaults(static))
}

// findMemoryLimit returns the configured limit, or else the lowest one that the system imposes.
func findMemoryLimit(configured, goLimit int64, root fs.FS) (limit memoryLimit, known bool) {
	if configured > 0 {
		return memoryLimit{configured, "sluice.memory.limit.bytes"}, true
	}
	limit = memoryLimit{goLimit, "GOMEMLIMIT"}
	for _, other := range []memoryLimit{
		{groupLimit(root), "cgroup"}, {addressSpaceLimit(root), "RLIMIT_AS"}, {memory(root), "physical memory"},
	} {
		if other.bytes > 0 && other.bytes < limit.bytes {
			limit = other
		}
	}
	limit.bytes = max(limit.bytes, minMemoryLimit)
	return limit, limit.bytes != noGoLimit
}

// addressSpaceLimit returns the memory that is safe to use under RLIMIT_AS, or 0 if that is
// unlimited. The Go heap never unmaps address space, so half is left for fragmentation.
func addressSpaceLimit(root fs.FS) int64 {
	limits, _ := fs.ReadFile(root, "proc/self/limits") // unreadable: no known limit
	_, rest, _ := strings.Cut(string(limits), "Max address space")
	soft, _, _ := strings.Cut(strings.TrimSpace(rest), " ")
	n, err := strconv.ParseInt(soft, 10, 64)
	if err != nil {
		return 0
	}
	return max((n-runtimeAddressSpace)/2, minMemoryLimit)
}

// forCollector returns the garbage collector's soft limit. Unless the operator chose one, it leaves
// a quarter for the binary, socket buffers and allocations made during a collection.
func (l memoryLimit) forCollector(goLimit int64) int64 {
	if goLimit <= l.bytes {
		return goLimit
	}
	return l.bytes / 4 * 3
}

// defaults returns the unset settings whose usual default is too large for the limit.
func (l memoryLimit) defaults(static *config.Static) map[string]string {
	values := make(map[string]string)
	for _, d := range []struct {
		name           string
		usual, divisor int64
	}{
		{"socket.request.max.bytes", 100 << 20, 4},
		{"queued.max.request.bytes", 256 << 20, 8},
		{"log.cleaner.dedupe.buffer.size", 128 << 20, 16},
		{"sluice.index.memory.bytes", 128 << 20, 16},
	} {
		value, _, set := static.Lookup(d.name)
		if derived := l.bytes / d.divisor; derived < d.usual && (!set || value == "-1") {
			values[d.name] = strconv.FormatInt(derived, 10)
		}
	}
	return values
}
