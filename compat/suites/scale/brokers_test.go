//go:build synctests

package scale

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

const (
	brokersVar          = "SLUICE_BROKERS"
	partitionsPerBroker = 10
	// restarted is the number of brokers on which a rolling restart is measured.
	restarted = 2
)

var figure = regexp.MustCompile(`figure: (\S+) (\S+)`)

// BenchmarkBrokers reports the figures of TestClusterCosts. A bubble needs a test, and a process of its own.
func BenchmarkBrokers(b *testing.B) {
	for _, n := range []string{"10", "30", "100"} {
		b.Run(n, func(b *testing.B) {
			cmd := exec.CommandContext(b.Context(), os.Args[0], "-test.run=^TestClusterCosts$", "-test.v", "-test.timeout=0")
			cmd.Env = append(os.Environ(), brokersVar+"="+n)
			out, err := cmd.CombinedOutput()
			if err != nil {
				b.Fatalf("%v\n%s", err, out)
			}
			b.ReportMetric(0, "ns/op")
			for _, match := range figure.FindAllStringSubmatch(string(out), -1) {
				value, err := strconv.ParseFloat(match[1], 64)
				site.Must(b, err)
				b.ReportMetric(value, match[2])
			}
		})
	}
}

// TestClusterCosts counts bytes, requests and virtual time. It requires that a health check grows with the brokers and the
// partitions, and not with their product.
func TestClusterCosts(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n, err := strconv.Atoi(cmp.Or(os.Getenv(brokersVar), "10"))
		site.Must(t, err)
		report := func(value float64, unit string) { t.Logf("figure: %.2f %s", value, unit) }
		s := site.New(t, n, cluster.Options{ReadyWithin: 15 * time.Second})
		for _, b := range s.Brokers { // As in the chart, three are seeds.
			b.Override("sluice.seeds=" + s.Brokers[0].Peer() + "," + s.Brokers[1].Peer() + "," + s.Brokers[2].Peer())
			s.Must(b.Launch())
			time.Sleep(20 * time.Millisecond)
		}
		for _, b := range s.Brokers {
			s.Must(b.AwaitReady())
		}
		s.Bootstrap = s.Brokers[n-1].Address() + "," + s.Brokers[n-2].Address()
		s.Healthy()
		s.Sluice(fmt.Sprint("topic create t -r 3 -p ", n*partitionsPerBroker))
		s.Healthy()
		time.Sleep(2 * time.Second)

		const idle = 10 * time.Second // the interval of the leaders' digests
		bubble.Traffic()
		time.Sleep(idle)
		peers, _, _ := bubble.Traffic()
		report(float64(peers.Bytes/n)/idle.Seconds(), "idle-B/s/broker")
		report(float64(peers.Writes/n)/idle.Seconds(), "idle-messages/s/broker")

		for _, check := range [][2]string{{"health", "cluster health"}, {"wait", "cluster wait --healthy"}} {
			s.Sluice(check[1])
			_, requests, responses := bubble.Traffic()
			report(float64(requests.Writes), check[0]+"-requests")
			report(float64(responses.Bytes), check[0]+"-B")
			// Each broker lists the brokers several times, and each partition comes from its replicas and from one other broker.
			if requests.Writes > 10*n+20 || responses.Bytes > 140*n*n+3000*n+400*n*partitionsPerBroker {
				t.Errorf("%s takes %d requests and %d bytes", check[1], requests.Writes, responses.Bytes)
			}
		}

		began := time.Now()
		for i := range restarted {
			s.Start(n - i)
			s.Healthy()
		}
		peers, _, _ = bubble.Traffic()
		report(time.Since(began).Seconds()/restarted, "restart-s/broker")
		report(float64(peers.Bytes/n)/time.Since(began).Seconds(), "restart-B/s/broker")

		metadata, err := site.Metadata(t.Context(), s.Connect())
		s.Must(err)
		bubble.Traffic()
		began = time.Now()
		s.Brokers[metadata.ControllerID-1].Kill()
		s.Await("", "config set topic t retention.ms=1000000")
		peers, _, _ = bubble.Traffic()
		report(time.Since(began).Seconds(), "failover-s")
		report(float64(peers.Bytes/n), "failover-B/broker")

		// Each kill wakes every connection. All in one instant, as in the cleanup, they outlast the watchdog of the bubble's clock.
		for some := range slices.Chunk(s.Brokers, 5) {
			for _, b := range some {
				b.Kill()
			}
			time.Sleep(100 * time.Millisecond)
		}
	})
}

// TestManySeedsBootstrap starts all seeds at the same moment, so that each gets the calls of all others at once.
func TestManySeedsBootstrap(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.New(t, 20, cluster.Options{ReadyWithin: 15 * time.Second})
		s.Start()
		s.Healthy()
	})
}
