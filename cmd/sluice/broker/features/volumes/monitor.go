package volumes

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
)

const (
	sampleInterval = 5 * time.Second

	sizeMetric     = "sluice_volume_size_bytes"
	freeMetric     = "sluice_volume_free_bytes"
	headroomMetric = "sluice_volume_headroom_bytes"
)

// Feature runs on brokers and on dedicated controllers.
var Feature = host.Feature{
	Name:  "the measurement of free disk space",
	Phase: host.BeforePartitions,
	Start: start,
	Metrics: []host.Family{
		{Name: sizeMetric, Labels: []string{"volume"}, Help: "Size of the file system of the data directory (`data`) or of sluice.wal.dir (`wal`)."},
		{Name: freeMetric, Labels: []string{"volume"}, Help: "Space on that file system that is available to the node."},
		{Name: headroomMetric, Labels: []string{"volume"}, Help: "Bytes that the data volume can take before writes are rejected: " +
			"its free space and the local segments that tiering has uploaded, minus sluice.disk.reserve.bytes."},
	},
}

// Monitor holds the last sample of a node's volumes.
type Monitor struct {
	host.Quiet
	env     *host.Env
	walDir  string
	sharing Sharing
	last    atomic.Pointer[sample]
	risks   atomic.Pointer[[]Risk]
	warned  bool // of the current shortage; only measure uses it
}

// sample has nil for a volume that is not configured or could not be measured.
type sample struct {
	data, wal *volume
	headroom  int64
	filling   bool
}

type volume struct{ size, free int64 }

func start(env *host.Env) host.Part {
	if env.Scheduler != nil { // A simulation must not depend on the machine's mounts.
		return nil
	}

	m := &Monitor{env: env, walDir: env.Config.Broker().WALDir}
	if m.walDir != "" {
		m.sharing = WALSharing(env.Dir, m.walDir)
	}

	m.measure()
	env.Tasks.Loop(func(context.Context) time.Duration {
		m.measure()
		return sampleInterval
	})(sampleInterval)
	return m
}

func (m *Monitor) measure() {
	s := &sample{data: m.volumeOf(m.env.Dir)}
	if m.walDir != "" {
		s.wal = m.volumeOf(m.walDir)
	}

	if s.data != nil {
		logs := m.env.Store.Logs()
		s.headroom = max(s.data.free+uploadedBytes(logs)-m.env.Config.Broker().DiskReserve, 0)
		stored := func() int64 { return storedBytes(logs) }
		s.filling = isFilling(s.data.size, s.headroom, stored)
		m.warnOnce(s, stored)
	}
	m.last.Store(s)
}

// warnOnce logs the start of a shortage. It ends only with a quarter more headroom than the threshold, so that a disk
// on which retention and producers alternate is not reported again and again.
func (m *Monitor) warnOnce(s *sample, stored func() int64) {
	switch {
	case s.filling && !m.warned:
		m.warned = true
		m.env.Logger.Warn("the disk is filling up; records are rejected once the headroom is used; free or add disk space",
			"dir", m.env.Dir, "headroom", s.headroom, "size", s.data.size)
	case !isFilling(s.data.size, s.headroom/5*4, stored):
		m.warned = false
	}
}

// volumeOf does not log a failure, because the store reports one of the data directory and a missing write-ahead log.
func (m *Monitor) volumeOf(dir string) *volume {
	size, err := m.env.FS.Capacity(dir)
	if err != nil || size <= 0 { // Some FUSE file systems report no size.
		return nil
	}

	free, err := m.env.FS.Free(dir)
	if err != nil {
		return nil
	}
	return &volume{size: size, free: free}
}

// Collect implements host.Part.
func (m *Monitor) Collect(sink host.Sink) {
	s := m.last.Load()
	if s.data != nil {
		sink(sizeMetric, float64(s.data.size), "data")
		sink(freeMetric, float64(s.data.free), "data")
		sink(headroomMetric, float64(s.headroom), "data")
	}
	if s.wal != nil {
		sink(sizeMetric, float64(s.wal.size), "wal")
		sink(freeMetric, float64(s.wal.free), "wal")
	}
}

// Problems implements host.Part.
func (m *Monitor) Problems() (all []health.Problem) {
	node := fmt.Sprint("node ", m.env.Controller.NodeID())
	if s := m.last.Load(); s.filling && !m.env.Store.LowOnSpace() { // A full disk is an error of its own.
		text := fmt.Sprintf("the disk of %s can take less than %s more before records are rejected", node, wording.Bytes(lowMark(s.data.size)))
		// Every broker repeats the problems of a dedicated controller, and only equal texts are merged.
		if !m.env.Config.Static().IsDedicatedController() {
			text += fmt.Sprintf(" (%s left)", wording.Bytes(s.headroom))
		}
		all = append(all, health.Problem{Kind: "disk_filling", Text: text, Remedy: fmt.Sprintf(health.FreeSpace, node)})
	}

	if m.sharing != "" {
		all = append(all, health.Problem{
			Kind:   "wal_volume_shared",
			Text:   fmt.Sprintf("sluice.wal.dir of %s is on %s, not on a volume of its own", node, m.sharing),
			Remedy: SharingRemedy,
		})
	}

	if risks := m.risks.Load(); risks != nil {
		for _, r := range *risks {
			all = append(all, health.Problem{Kind: "storage_ephemeral", Severity: health.Warning, Text: "on " + node + ", " + r.Text(), Remedy: r.Remedy()})
		}
	}
	return all
}

// Report adds the result of Survey to the problems. It does nothing if m is nil.
func (m *Monitor) Report(risks []Risk) {
	if m != nil {
		m.risks.Store(&risks)
	}
}
