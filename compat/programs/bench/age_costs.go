package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"
)

const (
	// A sample of a request's cost has requestTurns turns. A turn has turnWrites writes, or four times as many fetches.
	requestTurns = 20
	turnWrites   = 50
)

// ageCost is a figure that the clusters are compared by.
type ageCost struct {
	what    string
	linear  bool // it may grow with retained history
	measure func(agedClusters) (ageFigures, error)
}

// ageCosts are measured in order. The requests need the idle cost, and the last row needs the one before it.
var ageCosts = []ageCost{
	{what: "idle, CPU ms/s", linear: true, measure: idleCost},
	{what: "write, CPU µs", measure: inTurns(requestTurns, (*agedCluster).writeCost)},
	{what: "`read_committed` fetch, CPU µs", measure: inTurns(requestTurns, (*agedCluster).fetchCost)},
	{what: "live heap, MB", linear: true, measure: inTurns(1, func(c *agedCluster) (float64, error) { return liveHeapMB(c.brokers[0].http) })},
	{what: "start after kill -9, CPU ms", linear: true, measure: inTurns(1, func(c *agedCluster) (float64, error) { return c.returnCost(false) })},
	{what: "replacement, CPU ms", linear: true, measure: inTurns(1, func(c *agedCluster) (float64, error) { return c.returnCost(true) })},
	{what: "replacement, peak MB", linear: true, measure: inTurns(1, (*agedCluster).nextReplacementPeak)},
}

// inTurns returns each cluster's mean of several turns. Short turns let other load on the machine affect all clusters alike.
func inTurns(turns int, measure func(*agedCluster) (float64, error)) func(agedClusters) (ageFigures, error) {
	return func(all agedClusters) (means ageFigures, err error) {
		for turn := range turns * len(all) {
			i := turn % len(all)
			figure, err := measure(all[i])
			if err != nil {
				return means, err
			}
			means[i] += figure / float64(turns)
		}
		return means, nil
	}
}

// idleCost measures all clusters at once, and keeps the rates for cpuPerRequest.
func idleCost(all agedClusters) (rates ageFigures, err error) {
	err = all.inParallel(func(c *agedCluster) error {
		used, took, err := c.cpuDuring(func() error {
			time.Sleep(retentionCheck)
			return nil
		})
		if err != nil {
			return err
		}

		c.idleRates = append(c.idleRates, used.Seconds()/took.Seconds())
		return nil
	})
	if err != nil {
		return rates, err
	}

	for i, c := range all {
		rates[i] = 1e3 * c.idleRates[len(c.idleRates)-1]
	}
	return rates, nil
}

// cpuDuring returns the CPU time of all brokers while f runs, and the time that f takes.
func (c *agedCluster) cpuDuring(f func() error) (used, took time.Duration, err error) {
	total := func() (sum time.Duration) {
		for _, b := range c.brokers {
			cpu, readErr := processCPU(b.pid())
			sum += cpu
			err = errors.Join(err, readErr)
		}
		return sum
	}

	began := time.Now()
	before := total()
	err = errors.Join(err, f())
	used = total() - before
	return used, time.Since(began), err
}

// cpuPerRequest returns the microseconds that all brokers spend on each of n requests. It subtracts the idle cost, which has
// a limit of its own. Periodic jobs would otherwise count for more, the longer other load delays the requests.
func (c *agedCluster) cpuPerRequest(n int, request func(context.Context, int) error) (float64, error) {
	used, took, err := c.cpuDuring(func() error { return repeat(n, 1, request) })
	idle := slices.Min(c.idleRates) * took.Seconds()
	return (used.Seconds() - idle) * 1e6 / float64(n), err
}

func (c *agedCluster) write(ctx context.Context, _ int) error {
	return c.client.ProduceSync(ctx, kgo.StringRecord("live")).FirstErr()
}

func (c *agedCluster) writeCost() (float64, error) { return c.cpuPerRequest(turnWrites, c.write) }

func (c *agedCluster) fetchCost() (float64, error) {
	partition := kmsg.NewFetchRequestTopicPartition()
	partition.FetchOffset = c.liveFrom
	partition.PartitionMaxBytes = 4096

	req := kmsg.NewPtrFetchRequest()
	req.IsolationLevel = 1
	req.Topics = []kmsg.FetchRequestTopic{{Topic: agedTopic, TopicID: c.topicID, Partitions: []kmsg.FetchRequestTopicPartition{partition}}}

	return c.cpuPerRequest(4*turnWrites, func(ctx context.Context, _ int) error {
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

	used, err := processCPU(b.pid())
	if err == nil && emptyDisk {
		var peak float64
		peak, err = peakResidentMB(b.pid())
		c.replacementPeaks = append(c.replacementPeaks, peak)
	}
	return used.Seconds() * 1e3, err
}

// nextReplacementPeak returns the memory of the earliest replacement that it has not returned yet.
func (c *agedCluster) nextReplacementPeak() (float64, error) {
	peak := c.replacementPeaks[0]
	c.replacementPeaks = c.replacementPeaks[1:]
	return peak, nil
}

func (c *agedCluster) profileWrites(name string) error {
	done := make(chan error, 1)
	go func() { done <- c.brokers[0].fetchProfile(name, 10*time.Second) }()

	for len(done) == 0 {
		if err := repeat(turnWrites, 1, c.write); err != nil {
			return errors.Join(err, <-done)
		}
	}
	return <-done
}

// processCPU is cpuSeconds without its steps of 10 ms. It reads the clock that Linux's clock_getcpuclockid(3) names.
func processCPU(pid int) (time.Duration, error) {
	const scheduledTime = 2

	var used unix.Timespec
	if err := unix.ClockGettime(^int32(pid)<<3|scheduledTime, &used); err != nil {
		return 0, fmt.Errorf("read the CPU time of process %d: %w", pid, err)
	}
	return time.Duration(used.Nano()), nil
}

func peakResidentMB(pid int) (float64, error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return 0, err
	}

	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	var kib float64
	if _, err := fmt.Sscan(rest, &kib); err != nil {
		return 0, fmt.Errorf("no VmHWM of process %d: %w", pid, err)
	}
	return kib * 1024 / 1e6, nil
}
