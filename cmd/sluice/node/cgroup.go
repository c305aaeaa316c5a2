package node

import (
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/calls/activity"
)

// controlGroups returns the directories of the process's control group and of those around it, in version 2 of the
// interface (cgroups(7)) and for one controller of version 1. In a container only the outermost may exist, because the
// container's own group is mounted there.
func controlGroups(root fs.FS, controller string) (dirs []string) {
	groups, _ := fs.ReadFile(root, "proc/self/cgroup") // unreadable: no groups
	for line := range strings.Lines(string(groups)) {
		parts := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(parts) != 3 {
			continue
		}

		base := "sys/fs/cgroup"
		if slices.Contains(strings.Split(parts[1], ","), controller) {
			base = path.Join(base, controller)
		} else if parts[1] != "" {
			continue
		}

		for at := path.Join("/", parts[2]); at != "/"; at = path.Dir(at) {
			dirs = append(dirs, path.Join(base, at))
		}
		dirs = append(dirs, base)
	}
	return dirs
}

// groupNumber returns the number after a prefix at the start of a line of a group's file, or 0.
func groupNumber(root fs.FS, dir, file, prefix string) int64 {
	text, _ := fs.ReadFile(root, path.Join(dir, file)) // unreadable: no number
	for line := range strings.Lines(string(text)) {
		if rest, ok := strings.CutPrefix(line, prefix); ok {
			n, _ := strconv.ParseInt(strings.TrimSpace(rest), 10, 64) // 0 for "max"
			return n
		}
	}
	return 0
}

// cpuQuota returns the CPU limit that has throttled the process most often, or zero if none has.
func cpuQuota(root fs.FS) (most activity.CPUQuota) {
	for _, dir := range controlGroups(root, "cpu") {
		throttled := groupNumber(root, dir, "cpu.stat", "nr_throttled ")
		if throttled <= most.Throttled {
			continue
		}

		if quota, period := bandwidthOf(root, dir); quota > 0 && period > 0 {
			most = activity.CPUQuota{Cores: float64(quota) / float64(period), Period: time.Duration(period) * time.Microsecond, Throttled: throttled}
		}
	}

	if most.Throttled == 0 {
		return hiddenQuota(root)
	}
	return most
}

// hiddenQuota covers the limit of a group that a container cannot see, such as that of an ECS task. Since Linux 6.6,
// cpu.stat.local has the time for which any limit has stopped the group, summed over the CPUs. The limit and its period are unknown.
func hiddenQuota(root fs.FS) activity.CPUQuota {
	const defaultPeriod = 100 * time.Millisecond
	for _, dir := range controlGroups(root, "cpu") {
		stopped := time.Duration(groupNumber(root, dir, "cpu.stat.local", "throttled_usec "))*time.Microsecond +
			time.Duration(groupNumber(root, dir, "cpu.stat.local", "throttled_time ")) // version 1
		if stopped > 0 {
			return activity.CPUQuota{Period: defaultPeriod, Throttled: int64(stopped / defaultPeriod)}
		}
	}
	return activity.CPUQuota{}
}

// bandwidthOf returns how many microseconds of CPU a group gets in a period. The quota is not positive without a limit.
func bandwidthOf(root fs.FS, dir string) (quota, period int64) {
	text, err := fs.ReadFile(root, path.Join(dir, "cpu.max"))
	if err != nil {
		return groupNumber(root, dir, "cpu.cfs_quota_us", ""), groupNumber(root, dir, "cpu.cfs_period_us", "")
	}

	first, second, _ := strings.Cut(strings.TrimSpace(string(text)), " ")
	quota, _ = strconv.ParseInt(first, 10, 64)   // 0 for "max"
	period, _ = strconv.ParseInt(second, 10, 64) // 0 if malformed
	return quota, period
}
