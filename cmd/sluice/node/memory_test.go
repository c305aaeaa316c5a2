package node

import (
	"testing"
	"testing/fstest"
)

func TestPageCacheFollowsTheMemoryThereIs(t *testing.T) {
	files := func(pairs ...string) fstest.MapFS {
		m := fstest.MapFS{}
		for i := 0; i < len(pairs); i += 2 {
			m[pairs[i]] = &fstest.MapFile{Data: []byte(pairs[i+1])}
		}
		return m
	}
	const info = "MemTotal:       16777216 kB\nMemFree:  1 kB\n" // 16 GiB
	for name, c := range map[string]struct {
		set  int64
		root fstest.MapFS
		want int64
	}{
		"set":           {5 << 20, files("proc/meminfo", info), 5 << 20},
		"kernel's":      {0, files("proc/meminfo", info), 0},
		"machine":       {-1, files("proc/meminfo", info), 8 << 30},
		"large":         {-1, files("proc/meminfo", "MemTotal: 167772160 kB\n"), 80 << 30},
		"untold":        {-1, files(), 64 << 20},
		"not a number":  {-1, files("proc/meminfo", "MemTotal: much\n"), 64 << 20},
		"no limit":      {-1, files("proc/meminfo", info, "proc/self/cgroup", "0::/a\n", "sys/fs/cgroup/a/memory.max", "max\n"), 8 << 30},
		"group":         {-1, files("proc/meminfo", info, "proc/self/cgroup", "0::/a/b\n", "sys/fs/cgroup/a/b/memory.max", "4294967296\n"), 2 << 30},
		"throttled":     {-1, files("proc/meminfo", info, "proc/self/cgroup", "0::/a\n", "sys/fs/cgroup/a/memory.max", "max\n", "sys/fs/cgroup/a/memory.high", "4294967296\n"), 2 << 30},
		"group above":   {-1, files("proc/meminfo", info, "proc/self/cgroup", "0::/a/b\n", "sys/fs/cgroup/a/memory.max", "4294967296\n"), 2 << 30},
		"container":     {-1, files("proc/meminfo", info, "proc/self/cgroup", "0::/../a\n", "sys/fs/cgroup/memory.max", "4294967296\n"), 2 << 30},
		"version 1":     {-1, files("proc/meminfo", info, "proc/self/cgroup", "4:cpu:/x\n5:memory:/a\n", "sys/fs/cgroup/memory/a/memory.limit_in_bytes", "4294967296\n"), 2 << 30},
		"version 1 max": {-1, files("proc/meminfo", info, "proc/self/cgroup", "5:memory:/a\n", "sys/fs/cgroup/memory/a/memory.limit_in_bytes", "9223372036854771712\n"), 8 << 30},
		"small group":   {-1, files("proc/meminfo", info, "proc/self/cgroup", "0::/\n", "sys/fs/cgroup/memory.max", "100000000\n"), 64 << 20},
	} {
		if got := pageCache(c.set, 0, c.root); got != c.want {
			t.Errorf("%s: %d, want %d", name, got, c.want)
		}
	}
}

func TestPageCacheLeavesSpaceForAChosenMemoryLimit(t *testing.T) {
	root := fstest.MapFS{"proc/meminfo": &fstest.MapFile{Data: []byte("MemTotal: 16777216 kB\n")}}
	for _, c := range []struct{ setting, goLimit, want int64 }{
		{goLimit: noGoLimit, want: 8 << 30},
		{setting: 2 << 30, goLimit: noGoLimit, want: 8 << 30},
		{setting: 10 << 30, goLimit: 1 << 30, want: 6 << 30},
		{goLimit: 11 << 30, want: 5 << 30},
		{setting: 64 << 30, goLimit: noGoLimit, want: 4 << 30},
	} {
		if got := pageCache(-1, chosenMemoryLimit(c.setting, c.goLimit), root); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}

func TestLimitOfAParentGroupOutsideTheContainer(t *testing.T) {
	const none = "9223372036854771712"
	for _, c := range []struct {
		own, inherited string
		want           int64
	}{
		{own: none, inherited: "268435456", want: 256 << 20},
		{own: "134217728", inherited: "134217728", want: 128 << 20},
		{own: none, inherited: none, want: 1 << 30},
		{own: none, inherited: "18446744073709551615", want: 1 << 30},
		{own: "134217728", inherited: "much", want: 128 << 20},
	} {
		stat := "cache 0\nhierarchical_memory_limit " + c.inherited + "\nhierarchical_memsw_limit " + none + "\n"
		root := fstest.MapFS{
			"proc/meminfo":     {Data: []byte("MemTotal: 1048576 kB\n")},
			"proc/self/cgroup": {Data: []byte("4:memory:/ecs/task/container\n")},
			"sys/fs/cgroup/memory/memory.limit_in_bytes": {Data: []byte(c.own + "\n")},
			"sys/fs/cgroup/memory/memory.stat":           {Data: []byte(stat)},
		}

		if got, _ := findMemoryLimit(-1, noGoLimit, root); got.bytes != c.want {
			t.Errorf("%+v: the limit is %d", c, got.bytes)
		}
		if got := pageCache(-1, 0, root); got != c.want/2 {
			t.Errorf("%+v: the page cache is %d", c, got)
		}
	}
}
