package node

import (
	"testing"
	"testing/fstest"
)

func TestQuotaAboveTheContainer(t *testing.T) {
	root := fstest.MapFS{
		"proc/self/cgroup":             {Data: []byte("0::/\n")},
		"sys/fs/cgroup/cpu.max":        {Data: []byte("max 100000\n")},
		"sys/fs/cgroup/cpu.stat":       {Data: []byte("nr_throttled 0\n")},
		"sys/fs/cgroup/cpu.stat.local": {Data: []byte("throttled_usec 5000000\n")},
	}
	if got := cpuQuota(root); got.Cores != 0 || got.Throttled != 50 {
		t.Errorf("got %+v, want 50 periods under an unknown limit", got)
	}

	root["sys/fs/cgroup/cpu.max"].Data = []byte("50000 100000\n")
	root["sys/fs/cgroup/cpu.stat"].Data = []byte("nr_throttled 7\n")
	if got := cpuQuota(root); got.Cores != 0.5 || got.Throttled != 7 {
		t.Errorf("got %+v, want the visible limit", got)
	}
}
