package admin_test

import (
	"context"
	"io/fs"
	"log/slog"
	"math"
	"net/http"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/node"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/log/vfs"
)

const storedTopic = "stored"

// countedFS counts the calls on the files and directories of storedTopic.
type countedFS struct {
	*vfs.ErrFS
	calls atomic.Uint64
}

func (c *countedFS) count(_ vfs.Op, name string) error {
	if strings.Contains(name, storedTopic+"-") {
		c.calls.Add(1)
	}
	return nil
}

func (c *countedFS) Stat(name string) (fs.FileInfo, error) {
	_ = c.count(vfs.OpAny, name)
	return c.ErrFS.Stat(name)
}

// startFilled starts a broker in memory, whose topic has a number of segments in each partition.
func startFilled(t *testing.T, partitions int32, segments int) (*rig, *countedFS) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	fsys := &countedFS{ErrFS: vfs.Inject(vfs.Memory())}
	fsys.Hook(fsys.count)
	static, _, err := config.NewStatic(config.Layer{Name: "test", Values: map[string]string{
		"listeners": "PLAINTEXT://127.0.0.1:0", "sluice.http.listeners": "127.0.0.1:0", "log.roll.hours": "1",
	}})
	must(err)
	r := &rig{t: t, http: http.Client{Transport: &http.Transport{}}}
	r.node, err = node.Start(t.Context(), node.Options{
		Static: static, Dir: t.TempDir(), Logger: slog.New(slog.DiscardHandler), WrapFS: func(vfs.FS) vfs.FS { return fsys },
	})
	must(err)
	t.Cleanup(func() {
		r.http.CloseIdleConnections()
		must(r.node.Stop(context.Background()))
	})

	client := r.client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))
	_, err = kadm.NewClient(client).CreateTopic(t.Context(), partitions, 1, nil, storedTopic)
	must(err)
	for left := segments; left > 0; left-- { // A batch that is over an hour newer begins a segment.
		var records []*kgo.Record
		for partition := range partitions {
			records = append(records, &kgo.Record{Topic: storedTopic, Partition: partition, Timestamp: time.Now().Add(time.Duration(-2*left) * time.Hour)})
		}
		must(client.ProduceSync(t.Context(), records...).FirstErr())
	}
	return r, fsys
}

// requestCost is the least of several runs, because the broker's background work is counted too.
type requestCost struct{ fileCalls, allocations uint64 }

func monitoringCosts(t *testing.T, partitions int32, segments int) map[string]requestCost {
	r, fsys := startFilled(t, partitions, segments)
	adm := kadm.NewClient(r.client())
	get := func(path string) func() {
		return func() {
			if code, text := r.get(path); code != http.StatusOK {
				t.Fatalf("%s: %d\n%s", path, code, text)
			}
		}
	}
	costs := map[string]requestCost{}
	for name, request := range map[string]func(){
		"metrics": get("/metrics"),
		"health":  get("/readyz?verbose"),
		"log-dirs": func() {
			if _, err := adm.DescribeAllLogDirs(t.Context(), nil); err != nil {
				t.Fatal(err)
			}
		},
	} {
		least := requestCost{fileCalls: math.MaxUint64, allocations: math.MaxUint64}
		// The broker may still be sealing segments, so the runs continue until ten had no file call.
		for runs, quiet := 0, 0; quiet < 10 && runs < 2000; runs++ {
			var before, after runtime.MemStats
			calls := fsys.calls.Load()
			runtime.ReadMemStats(&before)
			request()
			runtime.ReadMemStats(&after)
			calls = fsys.calls.Load() - calls
			least.fileCalls = min(least.fileCalls, calls)
			least.allocations = min(least.allocations, after.Mallocs-before.Mallocs)
			if calls == 0 {
				quiet++
			}
		}
		costs[name] = least
	}
	return costs
}

func TestMonitoringGrowsOnlyWithPartitions(t *testing.T) {
	const partitions, segments = 10, 5
	small := monitoringCosts(t, partitions, segments)
	deep := monitoringCosts(t, partitions, 10*segments)
	wide := monitoringCosts(t, 10*partitions, segments)
	for name, base := range small {
		t.Logf("%s: %+v; with ten times the segments %+v, and the partitions %+v", name, base, deep[name], wide[name])
		if base.fileCalls+deep[name].fileCalls+wide[name].fileCalls > 0 {
			t.Errorf("%s uses the files of partitions", name)
		}
		if deep[name].allocations >= base.allocations+9*partitions*segments {
			t.Errorf("%s allocates for each segment", name)
		}
		if wide[name].allocations > 10*base.allocations {
			t.Errorf("%s allocates more than in proportion to the partitions", name)
		}
	}
}
