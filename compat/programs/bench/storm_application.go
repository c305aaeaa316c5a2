package main

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// smallApplication writes to a partition of each broker during a storm, and asks the first broker for metadata.
type smallApplication struct {
	stop    chan struct{}
	running sync.WaitGroup
	probes  []*probe // by broker

	// These belong to watch until it ends.
	listed []time.Time
	peakMB float64
	err    error
}

func startSmallApplication(s *system, m kadm.Metadata, topic string) (*smallApplication, error) {
	a := &smallApplication{stop: make(chan struct{})}
	partitions := m.Topics[topic].Partitions.Sorted()
	for _, b := range s.brokers {
		led := slices.IndexFunc(partitions, func(p kadm.PartitionDetail) bool { return isLedAt(m, p, b.address) })
		p, err := newProbe(strings.Split(s.addresses(), ","), topic, int32(led))
		if err != nil {
			return nil, err
		}
		a.probes = append(a.probes, p)
	}

	for _, p := range a.probes {
		a.running.Go(func() { p.run(a.stop) })
	}
	a.running.Go(func() { a.err = a.watch(s.brokers[0]) })
	return a, nil
}

// watch names no topic in its requests, so that they wait for no election.
func (a *smallApplication) watch(b *broker) error {
	for {
		if conn, err := dialWire(b.address); err == nil {
			if _, err := conn.call(&kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{}}); err == nil {
				a.listed = append(a.listed, time.Now())
			}
			conn.close()
		}

		resident, err := residentMB(b.pid())
		if err != nil {
			return err
		}
		a.peakMB = max(a.peakMB, resident)

		select {
		case <-a.stop:
			return nil
		case <-time.After(probePause):
		}
	}
}

// finish stops the application once it writes everywhere again, and adds what it has seen since the kill.
func (a *smallApplication) finish(killed time.Time, r *stormResult) error {
	end := time.Now()
	for !written(a.probes, end) && time.Since(end) < givenUp {
		time.Sleep(probePause)
	}
	close(a.stop)
	a.running.Wait()

	gap, err := a.probes[2].gap(killed)
	r.failover = gap.Seconds() * 1e3
	r.writeP99 = max(waitP99(a.probes[0].acked, killed, end), waitP99(a.probes[1].acked, killed, end))
	r.metadataP99 = waitP99(a.listed, killed, end)
	r.peakMB = a.peakMB
	return errors.Join(err, a.err)
}

// waitP99 measures from each millisecond of a period to the next success, so that a stall counts with its length.
func waitP99(successes []time.Time, from, until time.Time) float64 {
	successes = append(successes, time.Now())

	var waits []float64
	for at := from; at.Before(until); at = at.Add(time.Millisecond) {
		next, _ := slices.BinarySearchFunc(successes, at, time.Time.Compare)
		waits = append(waits, successes[next].Sub(at).Seconds()*1e3)
	}

	slices.Sort(waits)
	return quantile(waits, 0.99)
}
