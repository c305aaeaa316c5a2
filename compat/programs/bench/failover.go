package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// faultCase measures for how long a client's writes stop when a leader's broker has a fault. One sample
// is one fault: the longest time without an acknowledgement on any of the probed partitions, which the
// broker led.
type faultCase struct {
	name       string
	brokers    int
	partitions int
	strike     func(*broker) error // the fault
	repair     func(*broker) error // what is done about it once writes go on, or at once when it is part of the fault
	atOnce     bool
	p50, p99   float64 // goals in ms, of ours; 0: none
}

const (
	probes = 4 // partitions that are probed
	// observed is how long a fault is looked at, at the least: what its repair does to clients counts when it
	// is part of the fault.
	observed = 3 * time.Second
	// givenUp is when a partition counts as lost.
	givenUp = 2 * time.Minute
)

func faultCases() []faultCase {
	kill := func(b *broker) error { b.signal(syscall.SIGKILL); b.reap(); return nil }
	restart := func(b *broker) error { return errors.Join(b.launch(), b.await()) }
	resume := func(b *broker) error { b.signal(syscall.SIGCONT); return nil }
	return []faultCase{
		{"leader killed (-9)", 3, 1000, kill, restart, false, 500, 1500},
		{"leader paused (SIGSTOP)", 3, 1000, func(b *broker) error { b.signal(syscall.SIGSTOP); return nil }, resume, false, 0, 2500},
		{"leader restarted in order", 3, 1000, func(b *broker) error { b.signal(syscall.SIGTERM); b.reap(); return nil }, restart, true, 0, 100},
		{"only broker killed (-9) and restarted", 1, 1000, kill, restart, true, 0, 300},
	}
}

func (c faultCase) key() string {
	return fmt.Sprintf("failover, %s, %d partitions", c.name, c.partitions)
}
func (c faultCase) size() int { return c.brokers }

// run takes all samples of one system before the next, because a restarted JVM keeps the cores busy for long after its turn.
func (c faultCase) run(t *table, systems []*system, s settings) error {
	gaps := make([][]float64, len(systems))
	for i, sys := range systems {
		var err error
		if gaps[i], err = c.samples(sys, s.samples); err != nil {
			return fmt.Errorf("%s on %s: %w", c.name, sys.name, err)
		}
	}
	var worst [][]float64
	for _, g := range gaps {
		worst = append(worst, []float64{quantile(slices.Sorted(slices.Values(g)), 0.99)})
	}
	t.add(c.key(), strict.name, unsynced.name, line{what: "gap p50 ms", format: "%.0f", less: true}.bound(c.p50), gaps)
	t.add(c.key(), strict.name, unsynced.name, line{what: "gap p99 ms", format: "%.0f", less: true}.bound(c.p99), worst)
	return nil
}

// samples returns the gaps of n faults on a new topic.
func (c faultCase) samples(s *system, n int) (gaps []float64, err error) {
	topic, err := s.createTopic(c.partitions, nil)
	if err != nil {
		return nil, err
	}

	for range n {
		gap, err := c.sample(s, topic)
		if err != nil {
			return nil, err
		}

		progress("%s, %s: %.0f ms", c.name, s.name, gap)
		gaps = append(gaps, gap)
	}
	return gaps, s.deleteTopic(topic)
}

// sample is the gap of one fault, in milliseconds.
func (c faultCase) sample(s *system, topic string) (float64, error) {
	if err := s.awaitInSync(topic); err != nil {
		return 0, err
	}
	victim, led, err := s.victim(topic)
	if err != nil {
		return 0, err
	}
	stop := make(chan struct{})
	var running sync.WaitGroup
	var all []*probe
	for _, partition := range led {
		p, err := newProbe(strings.Split(s.addresses(), ","), topic, partition)
		if err != nil {
			return 0, err
		}
		all = append(all, p)
		running.Go(func() { p.run(stop) })
	}
	// A gap starts at an acknowledgement, so every probe needs a recent one before the fault.
	began := time.Now()
	for time.Sleep(time.Second); !written(all, time.Now().Add(-probeTimeout/4)); time.Sleep(50 * time.Millisecond) {
		if time.Since(began) > givenUp {
			close(stop)
			running.Wait()
			return 0, errors.New("no write succeeded before the fault")
		}
	}
	struck := time.Now()
	err = c.strike(victim)
	if err == nil && c.atOnce {
		err = c.repair(victim)
	}
	for err == nil && !written(all, time.Now().Add(-500*time.Millisecond)) || time.Since(struck) < observed {
		if time.Since(struck) > givenUp {
			err = errors.Join(err, errors.New("writes do not go on"))
			break
		}
		time.Sleep(50 * time.Millisecond)
	}
	close(stop)
	running.Wait()
	if !c.atOnce {
		err = errors.Join(err, c.repair(victim))
	}
	gap := time.Duration(0)
	for _, p := range all {
		g, gapErr := p.gap(struck)
		gap, err = max(gap, g), errors.Join(err, gapErr)
	}
	return gap.Seconds() * 1e3, err
}

// victim is a broker that leads partitions of the topic, and some of those.
func (s *system) victim(topic string) (*broker, []int32, error) {
	conn, err := dialWire(s.brokers[0].address)
	if err != nil {
		return nil, nil, err
	}
	defer conn.close()
	at, err := leaders(conn, topic)
	if err != nil {
		return nil, nil, err
	}
	for _, i := range rand.Perm(len(s.brokers)) {
		var led []int32
		for partition, address := range at {
			if address == s.brokers[i].address && len(led) < probes {
				led = append(led, partition)
			}
		}
		if len(led) == probes {
			return s.brokers[i], led, nil
		}
	}
	return nil, nil, errors.New("no broker leads enough partitions")
}

// awaitInSync waits until each partition has a leader and all its replicas.
func (s *system) awaitInSync(topic string) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(s.addresses(), ",")...), kgo.MetadataMinAge(10*time.Millisecond))
	if err != nil {
		return err
	}
	defer cl.Close()
	admin := kadm.NewClient(cl)
	for began := time.Now(); time.Since(began) < givenUp; time.Sleep(200 * time.Millisecond) {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		all, err := admin.ListTopics(ctx, topic)
		cancel()
		if err != nil || all[topic].Err != nil {
			continue
		}
		whole := true
		for _, p := range all[topic].Partitions {
			whole = whole && p.Leader >= 0 && len(p.ISR) == len(s.brokers)
		}
		if whole {
			return nil
		}
	}
	return errors.New("not all replicas came back")
}
