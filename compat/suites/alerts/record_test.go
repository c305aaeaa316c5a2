package alerts

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/compat/rigs/volume"
)

var record = flag.Bool("record", false, "record the faults on real brokers, and replace testdata/*.scrapes")

func TestMain(m *testing.M) {
	volume.ServeIfAsked()
	os.Exit(cluster.Main(m))
}

// rig is three brokers with a backup, a producer and a consumer group.
type rig struct {
	*site.Site
	store *site.Store
	disk  *volume.Volume // of broker 3, if the fault needs one
}

func startRig(t *testing.T, ownDisk bool) *rig {
	r := &rig{store: site.NewStore(t)}
	r.Site = site.New(t, 3, cluster.Options{Overrides: append(r.store.Settings(),
		"sluice.remote.upload.interval.ms=10000", "sluice.remote.storage.enable.default=true", "sluice.data.ephemeral=true",
		"offsets.topic.num.partitions=3", "sluice.peer.secret.file="+secretFile(t, "the secret that all brokers share"))})

	if ownDisk {
		var err error
		r.disk, err = volume.New(volume.Options{Dir: t.TempDir(), MiBps: 5, IOPS: 100, Latency: 100 * time.Millisecond})
		r.Must(err)
		t.Cleanup(func() {
			r.Brokers[2].Kill()
			r.Must(r.disk.Close())
		})
		r.Must(r.disk.Limit(false))
		r.Brokers[2].Override("log.dirs=" + filepath.Join(r.disk.Dir, "data"))
	}

	r.Start()
	r.Sluice("topic create orders -p 3 -r 3")
	return r
}

func secretFile(t testing.TB, secret string) string {
	name := filepath.Join(t.TempDir(), "secret")
	site.Must(t, os.WriteFile(name, []byte(secret), 0o600))
	return name
}

// runClients writes and reads 20 records per second until the test ends.
func (r *rig) runClients() {
	ctx := r.T.Context()
	producer := r.Connect(kgo.DefaultProduceTopic("orders"), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	consumer := r.Connect(kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"))

	var clients sync.WaitGroup
	r.T.Cleanup(clients.Wait)
	clients.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
			producer.TryProduce(ctx, &kgo.Record{Value: make([]byte, 1000)}, nil)
		}
	})
	clients.Go(func() {
		for ctx.Err() == nil {
			consumer.PollFetches(ctx)
		}
	})
}

// fillDisk leaves broker 3 a quarter of its reserve. It takes small steps, because XFS can reject one large allocation
// that would fit.
func (r *rig) fillDisk() {
	const left, step = 16 << 20, 256 << 20
	for n := 0; ; n++ {
		var fs syscall.Statfs_t
		r.Must(syscall.Statfs(r.disk.Dir, &fs))
		free := fs.Bavail * uint64(fs.Bsize)
		if free <= left+(1<<20) {
			return
		}

		size := min(step, (free-left)/2)
		r.Must(exec.CommandContext(r.T.Context(), "fallocate", "-l", fmt.Sprint(size), filepath.Join(r.disk.Dir, fmt.Sprint("filler", n))).Run())
	}
}

// recordFault scrapes the metrics that the rules use, before and during a fault.
func recordFault(t *testing.T, f fault) {
	r := startRig(t, f.ownDisk)
	r.runClients()
	r.Await(`orders +2 +[1-9]`, "group describe billing")
	r.Healthy()

	scrapes := recording{metrics: metricsOfRules(t), series: map[string][]string{}}
	faultIsDue := make(chan struct{})
	var scraper sync.WaitGroup
	scraper.Go(func() {
		ticks := time.Tick(scrapeInterval)
		for scrape := range allScrapes {
			<-ticks
			for i, b := range r.Brokers {
				body, err := site.Get(b.HTTP(), "/metrics")
				scrapes.add(scrape, fmt.Sprint("broker", i+1), body, err == nil)
			}
			if scrape == healthyScrapes-1 {
				close(faultIsDue)
			}
		}
	})

	<-faultIsDue
	time.Sleep(scrapeInterval - time.Second) // The next scrape sees the cause before its effects.
	f.cause(r)
	scraper.Wait()
	scrapes.save(t, f.name)
}
