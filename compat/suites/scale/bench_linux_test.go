package scale

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sys/unix"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/ask"
)

// A workload fills a broker. Each one writes key(0) to topic.
type workload struct {
	name string
	size int // at 1x
	load func(c *client, size int)
	// series, if set, is a prefix that at least size lines of /metrics must have.
	series string
}

func BenchmarkScale(b *testing.B) {
	for _, w := range []workload{
		{"producers", 10_000, loadProducers, ""},
		{"groups", 2_000, loadGroups, "kafka_consumergroup_lag{"},
		{"topics", 500, loadTopics, "kafka_topic_partitions{"},
		{"records", 2_000_000, loadRecords, ""},
	} {
		for _, factor := range []int{1, 10} {
			b.Run(fmt.Sprintf("%s-%dx", w.name, factor), func(b *testing.B) { w.run(b, factor*w.size) })
		}
	}
}

func loadProducers(c *client, n int) {
	to := c.route(topic)
	inParallel(c.t, n, func(i int) error {
		id, err := c.newProducerID()
		if err == nil {
			_, err = c.produceAs(to, id, key(i))
		}
		return err
	})
}

func loadTopics(c *client, n int) {
	var names []string
	records := []*kgo.Record{{Topic: topic, Key: key(0), Value: key(0)}}
	for i := 1; i < n; i++ {
		name := fmt.Sprint("topic-", i)
		names, records = append(names, name), append(records, &kgo.Record{Topic: name, Key: key(i), Value: key(i)})
	}
	for part := range slices.Chunk(names, 500) {
		c.createTopics(1, part...)
	}
	site.Must(c.t, c.ProduceSync(c.ctx, records...).FirstErr())
}

func loadRecords(c *client, size int) {
	for i := range 5 {
		site.Must(c.t, c.ProduceSync(c.ctx, &kgo.Record{Topic: topic, Key: key(i), Value: randomBytes(byte(i), size)}).FirstErr())
	}
}

func (w workload) run(b *testing.B, size int) {
	address := cluster.FreeAddress(b)
	broker := cluster.Start(b, cluster.Options{ReadyWithin: site.Patience, Overrides: []string{
		"sluice.http.listeners=" + address,
		"sluice.metrics.group.offsets=10000000",
		"sluice.metrics.partitions=100000", // both sizes export the same series per partition
	}})
	c := connect(b, []*cluster.Broker{broker})
	c.createTopics(1, topic)
	w.load(c, size)
	c.Close()

	// The kill comes first: a clean stop writes snapshots that would spare it the replay.
	b.Run("start-after-kill", func(b *testing.B) { measureStart(b, broker, address, broker.Kill) })
	b.Run("start-after-stop", func(b *testing.B) { measureStart(b, broker, address, func() { site.Must(b, broker.Stop()) }) })
	b.Run("lookup", func(b *testing.B) {
		finder := ask.New(connect(b, []*cluster.Broker{broker}))
		measureRequest(b, broker, func() {
			_, err := finder.Latest(b.Context(), topic, key(0))
			site.Must(b, err)
		})
	})
	b.Run("metrics", func(b *testing.B) {
		measureRequest(b, broker, func() {
			text, err := site.Get(address, "/metrics")
			site.Must(b, err)
			if n := strings.Count(text, "\n"+w.series); w.series != "" && n < size {
				b.Fatalf("%d series of %s, want %d", n, w.series, size)
			}
		})
	})
}

// measureStart measures from exec until /readyz succeeds, which includes loading the coordinators.
func measureStart(b *testing.B, broker *cluster.Broker, address string, stop func()) {
	var cpu time.Duration
	for b.Loop() {
		b.StopTimer()
		stop()
		b.StartTimer()
		site.Must(b, broker.TryRestart())
		site.Eventually(b, func() error {
			_, err := site.Get(address, "/readyz")
			return err
		})
		cpu += cpuTime(b, broker)
	}
	report(b, broker, cpu)
}

// measureRequest measures a request after one warm-up call, once the broker's background work has ended.
func measureRequest(b *testing.B, broker *cluster.Broker, request func()) {
	request()
	site.Eventually(b, func() error {
		before := cpuTime(b, broker)
		time.Sleep(200 * time.Millisecond)
		if used := cpuTime(b, broker) - before; used > 5*time.Millisecond {
			return fmt.Errorf("the idle broker used %v of CPU in 200 ms", used)
		}
		return nil
	})
	before := cpuTime(b, broker)
	for b.Loop() {
		request()
	}
	report(b, broker, cpuTime(b, broker)-before)
}

// cpuTime reads the broker's CPU clock. The ticks in /proc/PID/stat are too coarse for one request.
func cpuTime(b *testing.B, broker *cluster.Broker) time.Duration {
	id := ^int32(broker.PID())<<3 | 2 // the clock id that clock_getcpuclockid(3) returns on Linux
	var used unix.Timespec
	site.Must(b, unix.ClockGettime(id, &used))
	return time.Duration(used.Nano())
}

// report adds the broker's CPU time per operation and its peak resident memory since it last started.
func report(b *testing.B, broker *cluster.Broker, cpu time.Duration) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", broker.PID()))
	site.Must(b, err)
	_, peak, _ := strings.Cut(string(status), "VmHWM:")
	var kib float64
	_, err = fmt.Sscan(peak, &kib)
	site.Must(b, err)
	b.ReportMetric(1000*cpu.Seconds()/float64(b.N), "cpu-ms/op")
	b.ReportMetric(kib/1024, "peak-MiB")
}
