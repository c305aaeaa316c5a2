package chaos

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
)

// A quantity is something that a broker holds, and that must not grow with its age.
type quantity struct {
	name string
	// metric reports it, in units of scale. Without a metric, it is read from the heap profile or the file system.
	metric string
	scale  float64
	// slack is a growth that says nothing, because the quantity varies that much with the faults.
	slack float64
}

const (
	heapKiB    = "KiB of live heap"
	openFiles  = "open files"
	files      = "files"
	journalKiB = "KiB of journal"
)

var quantities = []quantity{
	{name: heapKiB, slack: 768},
	{name: "MiB resident", metric: "process_resident_memory_bytes", scale: 1 << 20, slack: 16},
	{name: "goroutines", metric: "go_goroutines", scale: 1, slack: 15},
	{name: openFiles, slack: 15},
	{name: files, slack: 30},
	{name: journalKiB, slack: 1024},
}

// footprint has the value of each quantity at one time, by its name.
type footprint map[string]float64

// meter measures a broker that runs.
type meter struct {
	within  []string // the command that enters its network namespace
	address string   // of its HTTP listener
	pid     int
	dataDir string
	// profiles is the directory that gets the heap profile of each measurement.
	profiles string
}

// run measures at an interval until ctx ends. It omits a measurement that fails, as in a pause of the broker.
func (m meter) run(ctx context.Context, t *testing.T, interval time.Duration) []footprint {
	tick := time.NewTicker(interval)
	defer tick.Stop()

	var series []footprint
	for {
		select {
		case <-ctx.Done():
			return series
		case <-tick.C:
		}

		f, err := m.measure(ctx, fmt.Sprintf("heap-%03d.pprof", len(series)))
		if err != nil {
			t.Logf("no measurement: %v", err)
			continue
		}
		t.Logf("measurement %d: %v", len(series), f)
		series = append(series, f)
	}
}

func (m meter) measure(ctx context.Context, profile string) (footprint, error) {
	heap, err := m.liveHeap(ctx, profile)
	if err != nil {
		return nil, err
	}

	text, err := m.get(ctx, "/metrics")
	if err != nil {
		return nil, err
	}
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(bytes.NewReader(text))
	if err != nil {
		return nil, err
	}

	f := m.countFiles()
	f[heapKiB] = float64(heap >> 10)
	for _, q := range quantities {
		if q.metric == "" {
			continue
		}
		values := families[q.metric].GetMetric()
		if len(values) != 1 {
			return nil, fmt.Errorf("%s has %d values", q.metric, len(values))
		}
		f[q.name] = float64(int(values[0].GetGauge().GetValue() / q.scale))
	}
	return f, nil
}

var heapAlloc = regexp.MustCompile(`# HeapAlloc = (\d+)`)

// liveHeap saves a profile, and returns the bytes that survive a second collection, which empties the pools. The metrics
// would add the garbage of writing the profile, which grows with the number of sampled stacks.
func (m meter) liveHeap(ctx context.Context, profile string) (int, error) {
	if _, err := m.get(ctx, "/debug/pprof/heap?gc=1", "--output", filepath.Join(m.profiles, profile)); err != nil {
		return 0, err
	}

	text, err := m.get(ctx, "/debug/pprof/heap?gc=1&debug=1")
	if err != nil {
		return 0, err
	}
	found := heapAlloc.FindSubmatch(text)
	if found == nil {
		return 0, errors.New("the heap profile has no HeapAlloc")
	}
	return strconv.Atoi(string(found[1]))
}

func (m meter) get(ctx context.Context, path string, flags ...string) ([]byte, error) {
	command := slices.Concat(m.within, []string{"curl", "--silent", "--fail", "--max-time", "30", "http://" + m.address + path}, flags)
	return exec.CommandContext(ctx, command[0], command[1:]...).Output()
}

// countFiles leaves out the files of the lasting topic, whose records are all kept. A file that disappears meanwhile
// is not counted.
func (m meter) countFiles() footprint {
	isKept := func(path string) bool { return strings.HasPrefix(path, filepath.Join(m.dataDir, lasting+"-")) }
	f := footprint{}

	descriptors, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", m.pid))
	for _, descriptor := range descriptors {
		if target, err := os.Readlink(descriptor); err == nil && !isKept(target) {
			f[openFiles]++
		}
	}

	_ = filepath.WalkDir(m.dataDir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !isKept(path) {
			f[files]++
		}
		return nil
	})

	journal, _ := filepath.Glob(filepath.Join(m.dataDir, "journal", "*"))
	for _, path := range journal {
		if info, err := os.Stat(path); err == nil {
			f[journalKiB] += float64(info.Size() >> 10)
		}
	}
	return f
}

// A trend is how a quantity went from the second third of a run to the last. The first third fills the caches. Each
// value is the lower quartile, which ignores both the peaks of a fault and the teeth of a file that is compacted.
type trend struct {
	quantity
	before, after float64
}

func (t trend) levelsOff() bool { return t.before > 0 && t.after <= t.before+t.slack }

func (t trend) String() string { return fmt.Sprintf("%.0f to %.0f %s", t.before, t.after, t.name) }

func trendsOf(series []footprint) []trend {
	third := len(series) / 3
	lowerQuartile := func(part []footprint, name string) float64 {
		var values []float64
		for _, f := range part {
			values = append(values, f[name])
		}
		slices.Sort(values)
		return values[len(values)/4]
	}

	var trends []trend
	for _, q := range quantities {
		before := lowerQuartile(series[third:2*third], q.name)
		after := lowerQuartile(series[2*third:], q.name)
		trends = append(trends, trend{quantity: q, before: before, after: after})
	}
	return trends
}

func TestTrendsTellALeakFromASawtooth(t *testing.T) {
	var series []footprint
	for i := range 120 {
		series = append(series, footprint{journalKiB: float64(100 + i%10*4096), files: float64(100 + i)})
	}

	for _, trend := range trendsOf(series) {
		if want := trend.name == journalKiB; trend.levelsOff() != want {
			t.Errorf("%s: levelsOff is %t", trend, !want)
		}
	}
}
