package node

import (
	"testing"
	"testing/fstest"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/calls/activity"
)

func TestCPUQuota(t *testing.T) {
	const stat, quiet = "nr_periods 90\nnr_throttled 40\nthrottled_usec 7\n", "nr_periods 90\nnr_throttled 0\n"
	tenth := activity.CPUQuota{Cores: 0.1, Period: 100 * time.Millisecond, Throttled: 40}

	for name, c := range map[string]struct {
		groups string
		files  map[string]string
		want   activity.CPUQuota
	}{
		"version 2": {"0::/\n", map[string]string{"cpu.max": "10000 100000\n", "cpu.stat": stat}, tenth},
		"version 1, in a container": {"4:cpuset:/docker/a\n3:cpu,cpuacct:/docker/a\n0::/\n", map[string]string{
			"cpu/cpu.cfs_quota_us": "10000\n", "cpu/cpu.cfs_period_us": "100000\n", "cpu/cpu.stat": stat,
		}, tenth},
		"the limit of a pod": {"0::/pod/a\n", map[string]string{
			"pod/a/cpu.max": "5000 100000\n", "pod/a/cpu.stat": quiet, "pod/cpu.max": "10000 100000\n", "pod/cpu.stat": stat,
		}, tenth},
		"a limit that was lifted": {"0::/\n", map[string]string{"cpu.max": "max 100000\n", "cpu.stat": stat}, activity.CPUQuota{}},
		"the same in version 1": {"1:cpu:/\n", map[string]string{
			"cpu/cpu.cfs_quota_us": "-1\n", "cpu/cpu.cfs_period_us": "100000\n", "cpu/cpu.stat": stat,
		}, activity.CPUQuota{}},
		"malformed": {"0::/\nx\n", map[string]string{"cpu.max": "10000\n", "cpu.stat": stat}, activity.CPUQuota{}},
		"no groups": {},
	} {
		root := fstest.MapFS{"proc/self/cgroup": {Data: []byte(c.groups)}}
		for file, text := range c.files {
			root["sys/fs/cgroup/"+file] = &fstest.MapFile{Data: []byte(text)}
		}

		if got := cpuQuota(root); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}
