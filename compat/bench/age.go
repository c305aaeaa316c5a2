package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	oldWeeks = 10
	// ageNoise is the ratio up to which a cost counts as unchanged.
	ageNoise = 1.5
	// ageRequests is the number of writes in one sample. A sample has four times as many fetches, which are cheaper.
	ageRequests = 500
	// chartsExpire is how long a broker keeps the console's charts of a deleted group or topic, and one more sample.
	chartsExpire = 15*time.Minute + 5*time.Second
)

// ageSettings are the flags of the comparison between a young and an old cluster.
type ageSettings struct {
	on    bool
	scale float64
}

func (a *ageSettings) register(f *flag.FlagSet) {
	f.BoolVar(&a.on, "age", false, "compare clusters with the history of one week and of ten")
	f.Float64Var(&a.scale, "age-scale", 1, "with -age, the factor for the number of events in a week")
}

// ageCost is a figure that both clusters are compared by.
type ageCost struct {
	what    string
	linear  bool // it may grow with retained history
	measure func(*agedCluster) (float64, error)
}

var ageCosts = []ageCost{
	{what: "write, CPU µs", measure: (*agedCluster).writeCost},
	{what: "`read_committed` fetch, CPU µs", measure: (*agedCluster).fetchCost},
	{what: "live heap, MB", linear: true, measure: func(c *agedCluster) (float64, error) { return liveHeapMB(c.brokers[0].http) }},
	{what: "start after kill -9, CPU ms", linear: true, measure: func(c *agedCluster) (float64, error) { return c.returnCost(false) }},
	{what: "replacement, CPU ms", linear: true, measure: func(c *agedCluster) (float64, error) { return c.returnCost(true) }},
}

// runAge compares the clusters while they retain their history, and again after it has expired. It fails if a cost has
// grown more than it may.
func (s settings) runAge(path string) error {
	if s.age.scale <= 0 || s.pairs < 1 {
		return errors.New("-age-scale and -pairs must be positive")
	}

	var clusters [2]*agedCluster
	for i, weeks := range []float64{1, oldWeeks} {
		c := new(agedCluster)
		defer c.close()
		if err := c.open(path, filepath.Join(s.dir, fmt.Sprint("weeks-", weeks)), s.with); err != nil {
			return err
		}
		if err := c.generate(weeks * s.age.scale); err != nil {
			return err
		}
		clusters[i] = c
	}

	report := ageReport{settings: s, clusters: clusters}
	if err := report.compare("retained"); err != nil {
		return err
	}

	for _, c := range clusters {
		if err := c.expire(); err != nil {
			return err
		}
	}
	progress("waiting %v for the console's charts to expire", chartsExpire)
	time.Sleep(chartsExpire)

	if err := report.compare("expired"); err != nil {
		return err
	}
	return report.print()
}

type ageReport struct {
	settings
	clusters [2]*agedCluster
	rows     []string
	grown    []error
}

// compare samples the clusters in turn, so that other load on the machine affects both alike.
func (r *ageReport) compare(history string) error {
	for _, c := range r.clusters {
		if err := c.writeLiveData(); err != nil {
			return err
		}
	}

	for _, cost := range ageCosts {
		var samples [2][]float64
		for n := range 2 * r.pairs {
			sample, err := cost.measure(r.clusters[n%2])
			if err != nil {
				return fmt.Errorf("%s with %s history: %w", cost.what, history, err)
			}
			samples[n%2] = append(samples[n%2], sample)
		}
		r.add(history, cost, middle(samples[0]), middle(samples[1]))
	}
	return r.saveHeaps(history)
}

func (r *ageReport) saveHeaps(history string) error {
	if r.profiles == "" {
		return nil
	}
	return errors.Join(
		r.clusters[0].brokers[0].fetch(filepath.Join(r.profiles, history+"-young.pprof"), "heap?gc=1"),
		r.clusters[1].brokers[0].fetch(filepath.Join(r.profiles, history+"-old.pprof"), "heap?gc=1"))
}

func (r *ageReport) add(history string, cost ageCost, young, old float64) {
	limit := ageNoise
	if cost.linear && history == "retained" {
		limit = oldWeeks
	}
	if old > limit*young {
		r.grown = append(r.grown, fmt.Errorf("%s has grown %.1f times with %s history", cost.what, old/young, history))
	}

	row := fmt.Sprintf("| %s | %s | %.1f | %.1f | %.2f | %g |", history, cost.what, young, old, old/young, limit)
	r.rows = append(r.rows, row)
	progress("%s", row)
}

func (r *ageReport) print() error {
	text := fmt.Sprintf("Scale %g, median of %d.\n\n| history | cost | one week | ten weeks | ratio | limit |\n%s|\n%s\n",
		r.age.scale, r.pairs, strings.Repeat("| --- ", 6), strings.Join(r.rows, "\n"))
	fmt.Print(text)

	err := errors.Join(r.grown...)
	if r.out != "" {
		err = errors.Join(err, os.WriteFile(r.out, []byte(text), 0o644))
	}
	return err
}

// cpuPerRequest returns the microseconds that all brokers spend on each of n requests.
func (c *agedCluster) cpuPerRequest(n int, request func(context.Context, int) error) (float64, error) {
	before, err := cpuOf(c.pids())
	if err != nil {
		return 0, err
	}
	if err := repeat(n, 1, request); err != nil {
		return 0, err
	}

	after, err := cpuOf(c.pids())
	return (after - before) * 1e6 / float64(n), err
}

func (c *agedCluster) writeCost() (float64, error) {
	return c.cpuPerRequest(ageRequests, func(ctx context.Context, _ int) error {
		return c.client.ProduceSync(ctx, kgo.StringRecord("live")).FirstErr()
	})
}

func (c *agedCluster) fetchCost() (float64, error) {
	partition := kmsg.NewFetchRequestTopicPartition()
	partition.FetchOffset = c.liveFrom
	partition.PartitionMaxBytes = 4096

	req := kmsg.NewPtrFetchRequest()
	req.IsolationLevel = 1
	req.Topics = []kmsg.FetchRequestTopic{{Topic: agedTopic, TopicID: c.topicID, Partitions: []kmsg.FetchRequestTopicPartition{partition}}}

	return c.cpuPerRequest(4*ageRequests, func(ctx context.Context, _ int) error {
		resp, err := req.RequestWith(ctx, c.client.Broker(1))
		if err != nil {
			return err
		}
		if len(resp.Topics) == 0 {
			return fmt.Errorf("the fetch has failed with error code %d", resp.ErrorCode)
		}
		if p := resp.Topics[0].Partitions[0]; len(p.AbortedTransactions) == 0 {
			return errors.Join(errors.New("the fetch lists no aborted transaction"), kerr.ErrorForCode(p.ErrorCode))
		}
		return nil
	})
}

// returnCost kills the last broker, and returns the milliseconds of CPU that its successor takes until the cluster is healthy.
func (c *agedCluster) returnCost(emptyDisk bool) (float64, error) {
	last := len(c.brokers) - 1
	b := c.brokers[last]
	b.signal(syscall.SIGKILL)
	b.reap()
	if emptyDisk {
		if err := os.RemoveAll(c.dataDirs[last]); err != nil {
			return 0, err
		}
	}

	if err := c.startLast(); err != nil {
		return 0, err
	}
	if err := c.awaitStored(agedTopic, func(bytes int64) bool { return bytes > 0 }); err != nil {
		return 0, err
	}
	if err := c.awaitHealth(); err != nil {
		return 0, err
	}

	seconds, err := cpuSeconds(b.pid())
	return seconds * 1e3, err
}
