package activity

import "time"

// CPUQuota is a control group's limit, and the number of its periods in which the process has used it up.
type CPUQuota struct {
	Cores     float64 // 0 if the limit is not visible
	Period    time.Duration
	Throttled int64
}

// CPULimit says that a broker is slow because of the CPU limit of its container.
type CPULimit struct {
	// Cores is 0 if the limit is that of a group around the container. Percent is then an estimate.
	Cores float64 `json:"cores"`
	// Percent is the share of the scheduler's periods in which the broker was stopped.
	Percent int `json:"percent"`
}

// cpuLimitBetween returns nil unless a third of the periods were throttled, over most of LatencyWindow. It counts the
// periods by the clock, because the kernel omits those in which the process was idle. Counts under different limits
// are not comparable, and a sample without a limit has none.
func cpuLimitBetween(before, now WriteSample) *CPULimit {
	elapsed := now.At - before.At
	throttled := time.Duration(now.CPU.Throttled-before.CPU.Throttled) * now.CPU.Period
	if before.CPU.Cores != now.CPU.Cores || elapsed < LatencyWindow*3/4 || 3*throttled < elapsed {
		return nil
	}
	return &CPULimit{Cores: now.CPU.Cores, Percent: int(min(100*throttled/elapsed, 100))}
}

// blameCPULimit withdraws the verdicts on the disk that the limit explains. It stops a sync's caller for up to a period,
// on the way there and on the way back.
func (l *Latency) blameCPULimit(period time.Duration) {
	l.DiskSlow = l.DiskSlow && l.DiskSyncMs > meanMs(2*period, 1)
	if l.Slowed != nil && l.Slowed.Cause == ByDisk && !l.DiskSlow {
		l.Slowed.Cause = ByCPULimit
	}
}
