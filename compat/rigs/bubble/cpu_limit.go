package bubble

import (
	"fmt"
	"io/fs"
	"sync/atomic"
	"testing/fstest"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
)

const schedulerPeriod = 100 * time.Millisecond

// LimitCPU makes a broker's control group report a limit of so many cores, or none for 0, and that it throttles the broker in
// every second period. It slows nothing.
func LimitCPU(b *cluster.Broker, cores float64) {
	current.machine(b.DataDir()).group.limit.Store(&cpuLimit{cores: cores, since: time.Now()})
}

type cpuLimit struct {
	cores float64
	since time.Time
}

// controlGroup is a root directory with the files of version 2 of the kernel's interface.
type controlGroup struct {
	limit     atomic.Pointer[cpuLimit]
	readBytes atomic.Int64 // from a Volume
}

// Open implements fs.FS.
func (g *controlGroup) Open(name string) (fs.File, error) {
	if name == "proc/self/io" {
		return fstest.MapFS{name: {Data: fmt.Appendf(nil, "rchar: 0\nread_bytes: %d\n", g.readBytes.Load())}}.Open(name)
	}

	l := g.limit.Load()
	if l == nil {
		return nil, fs.ErrNotExist
	}

	quota := "max"
	if l.cores > 0 {
		quota = fmt.Sprintf("%.0f", l.cores*float64(schedulerPeriod.Microseconds()))
	}

	periods := int64(time.Since(l.since) / schedulerPeriod)
	return fstest.MapFS{
		"proc/self/cgroup":       {Data: []byte("0::/\n")},
		"sys/fs/cgroup/cpu.max":  {Data: fmt.Appendf(nil, "%s %d\n", quota, schedulerPeriod.Microseconds())},
		"sys/fs/cgroup/cpu.stat": {Data: fmt.Appendf(nil, "nr_periods %d\nnr_throttled %d\n", periods, periods/2)},
	}.Open(name)
}
