package node

import (
	"maps"
	"testing"
	"testing/fstest"

	"github.com/sluicelog/sluice/controller/config"
)

func TestFindMemoryLimit(t *testing.T) {
	const gib = 1 << 30
	for _, c := range []struct {
		configured, goLimit  int64
		cgroup, addressSpace string
		want                 memoryLimit
		collector            int64
	}{
		{-1, noGoLimit, "max", "unlimited", memoryLimit{16 * gib, "physical memory"}, 12 * gib},
		{-1, 8 * gib, "4294967296", "unlimited", memoryLimit{4 * gib, "cgroup"}, 3 * gib},
		{-1, gib, "4294967296", "unlimited", memoryLimit{gib, "GOMEMLIMIT"}, gib},
		{-1, noGoLimit, "4294967296", "4294967296", memoryLimit{1408 << 20, "RLIMIT_AS"}, 1056 << 20},
		{-1, noGoLimit, "max", "1073741824", memoryLimit{64 << 20, "RLIMIT_AS"}, 48 << 20},
		{8 * gib, noGoLimit, "4294967296", "unlimited", memoryLimit{8 * gib, "sluice.memory.limit.bytes"}, 6 * gib},
	} {
		got, known := findMemoryLimit(c.configured, c.goLimit, fstest.MapFS{
			"proc/meminfo":             {Data: []byte("MemTotal: 16777216 kB\n")},
			"proc/self/cgroup":         {Data: []byte("0::/\n")},
			"sys/fs/cgroup/memory.max": {Data: []byte(c.cgroup)},
			"proc/self/limits":         {Data: []byte("Max open files  9  9  files\nMax address space  " + c.addressSpace + "  unlimited  bytes\n")},
		})
		if !known || got != c.want || got.forCollector(c.goLimit) != c.collector {
			t.Errorf("%+v: got %+v, collector limit %d", c, got, got.forCollector(c.goLimit))
		}
	}
	if got, known := findMemoryLimit(-1, noGoLimit, fstest.MapFS{}); known {
		t.Errorf("found %+v on a system without /proc", got)
	}
}

func TestMemoryLimitLowersOnlyDefaults(t *testing.T) {
	static, _, err := config.NewStatic()
	if err != nil {
		t.Fatal(err)
	}
	if got := (memoryLimit{bytes: 2 << 30}).defaults(static); len(got) > 0 {
		t.Errorf("2 GiB lowers %v", got)
	}
	static = static.With("file", map[string]string{"sluice.index.memory.bytes": "134217728", "queued.max.request.bytes": "-1"})
	want := map[string]string{
		"socket.request.max.bytes": "67108864", "queued.max.request.bytes": "33554432", "log.cleaner.dedupe.buffer.size": "16777216",
	}
	if got := (memoryLimit{bytes: 256 << 20}).defaults(static); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
