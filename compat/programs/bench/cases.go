package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"
)

// mode is a broker's durability in one line of the table.
type mode struct {
	name   string
	config map[string]string // of the topic
}

var (
	strict   = mode{"strict", map[string]string{"sluice.durability": "strict"}}
	relaxed  = mode{"relaxed", map[string]string{"sluice.durability": "relaxed"}}
	unsynced = mode{"unsynced", nil}
	flushed  = mode{"flush.messages=1", map[string]string{"flush.messages": "1"}}
)

// benchCase is one load on both brokers. Lines say what of it is compared.
type benchCase struct {
	name        string
	brokers     int // and as many replicas
	ours, their mode
	load        loadOptions
	lines       []line
}

// line is one figure of a case. A goal bounds ours/Kafka's, or ours alone: from above where less is better.
type line struct {
	what   string
	of     func(loadResult) float64
	format string
	goal   float64 // 0: none
	less   bool
	alone  bool // the goal is a bound of ours
}

var (
	rate         = line{what: "records/s", of: loadResult.rate, format: "%.0f"}
	cpu          = line{what: "broker CPU-s/GB", of: loadResult.cpuPerGB, format: "%.2f", less: true}
	commitMedian = line{what: "commit p50 ms", of: func(r loadResult) float64 { return r.P50 }, format: "%.2f", less: true}
	commitTail   = line{what: "commit p99 ms", of: func(r loadResult) float64 { return r.P99 }, format: "%.2f", less: true}
	median       = line{what: "p50 ms", of: func(r loadResult) float64 { return r.P50 }, format: "%.2f", less: true}
	tail         = line{what: "p99 ms", of: func(r loadResult) float64 { return r.P99 }, format: "%.2f", less: true}
)

func (l line) atMost(goal float64) line  { l.goal = goal; return l }
func (l line) atLeast(goal float64) line { l.goal = goal; return l }
func (l line) bound(goal float64) line   { l.goal, l.alone = goal, true; return l }

func (l line) ofEach(results []loadResult) []float64 {
	figures := make([]float64, len(results))
	for i, r := range results {
		figures[i] = l.of(r)
	}
	return figures
}

// cases are all loads, with the goals that a first version owes.
func cases() []benchCase {
	var all []benchCase
	produce := func(name string, partitions int, warm time.Duration, rateLine line) {
		for _, ours := range []mode{strict, relaxed} {
			all = append(all, benchCase{
				fmt.Sprintf("produce 1 KiB, %s", name), 1, ours, unsynced,
				loadOptions{Kind: "produce", Partitions: partitions, Size: 1024, Linger: 5 * time.Millisecond, Warm: warm, Spell: 8 * time.Second},
				[]line{rateLine, cpu.atMost(0.5)},
			})
		}
	}
	produce("1 partitions", 1, 2*time.Second, rate.atLeast(1))
	produce("64 partitions", 64, 2*time.Second, rate.atLeast(1))
	// Kafka needs some ten seconds with a new topic of this many partitions to come up to speed, so that
	// both are told: the first seconds and what follows.
	produce("1000 partitions, first 10 s", 1000, 2*time.Second, rate.atLeast(5))
	produce("1000 partitions, after 15 s", 1000, 15*time.Second, rate)
	for _, partitions := range []int{1, 64} {
		all = append(all, benchCase{
			fmt.Sprintf("consume 1 KiB, %d partitions", partitions), 1, strict, unsynced,
			loadOptions{Kind: "consume", Partitions: partitions, Size: 1024, Records: 1_500_000, Linger: 5 * time.Millisecond, Spell: 8 * time.Second},
			[]line{rate, cpu.atMost(1)},
		})
	}
	for _, r := range []int{1000, 5000} {
		for _, pair := range [][2]mode{{relaxed, unsynced}, {strict, flushed}} {
			all = append(all, benchCase{
				fmt.Sprintf("end to end 1 KiB at %d/s, 1 partition", r), 1, pair[0], pair[1],
				loadOptions{Kind: "e2e", Partitions: 1, Size: 1024, Rate: r, Warm: 3 * time.Second, Spell: 12 * time.Second},
				[]line{median, tail.atMost(0.5)},
			})
		}
	}
	all = append(all, everyday(1)...)
	all = append(all, everyday(3)...)
	all = append(all, encoded(1)...)
	all = append(all, encoded(3)...)
	all = append(all, compressed()...)
	all = append(all, transactional()...)
	all = append(all, shareCases()...)
	all = append(all, settleCase())
	return append(all, several()...)
}

// transactional are loads with transactions. Ours syncs how they end if their topic is strict. The goals are for the
// same number of transactions a second: 40 is what Kafka keeps up with, whose producer waits 20 ms when it begins
// the next one too early.
func transactional() []benchCase {
	var all []benchCase
	for _, ours := range []mode{relaxed, strict} {
		goal := commitTail.atMost(0.5)
		if ours.name == strict.name {
			goal = commitTail.atMost(1)
		}
		for _, c := range []struct {
			name  string
			o     loadOptions
			lines []line
		}{
			{"transactions of 100 ms", loadOptions{Commit: 100 * time.Millisecond}, []line{rate, cpu, commitMedian, commitTail}},
			{"transactions of 100 records", loadOptions{PerCommit: 100}, []line{rate, cpu, commitMedian, commitTail}},
			{"40 transactions/s of 100 records", loadOptions{PerCommit: 100, Every: 25 * time.Millisecond}, []line{rate, cpu, commitMedian, goal}},
		} {
			o := c.o
			o.Kind, o.Partitions, o.Size, o.Linger, o.Warm, o.Spell = "txn", 6, 1024, 0, 3*time.Second, 10*time.Second
			if o.Every > 0 {
				o.Spell = 25 * time.Second // a thousand
			}
			all = append(all, benchCase{c.name + ", 1 KiB, 6 partitions", 1, ours, unsynced, o, c.lines})
		}
	}
	return all
}

// several are the loads on three brokers. A topic with several replicas is always strict.
func several() []benchCase {
	const name = "3 brokers, 12 partitions of 3 replicas, 1 KiB"
	return []benchCase{
		{
			"produce, " + name, 3, strict, unsynced,
			loadOptions{Kind: "produce", Partitions: 12, Size: 1024, Linger: 5 * time.Millisecond, Warm: 3 * time.Second, Spell: 10 * time.Second},
			[]line{rate.atLeast(2), cpu.atMost(1. / 3)},
		},
		{
			"end to end at 1000/s, " + name, 3, strict, unsynced,
			loadOptions{Kind: "e2e", Partitions: 12, Size: 1024, Rate: 1000, Warm: 3 * time.Second, Spell: 12 * time.Second},
			[]line{median, tail.bound(20)},
		},
	}
}

// generate runs the load generator as a process of its own.
func generate(o loadOptions) (loadResult, error) {
	var r loadResult
	options, err := json.Marshal(o)
	if err != nil {
		return r, err
	}
	c := exec.Command(os.Args[0], "load")
	c.Stdin = bytes.NewReader(options)
	var out, errs bytes.Buffer
	c.Stdout, c.Stderr = &out, &errs
	if err := c.Run(); err != nil {
		return r, fmt.Errorf("load generator: %w\n%s", err, errs.Bytes())
	}
	return r, json.Unmarshal(out.Bytes(), &r)
}

// against directs the load at a topic of a system.
func (o loadOptions) against(b *system, topic string) loadOptions {
	o.Address, o.Topic, o.PIDs, o.Login, o.Dir = b.addresses(), topic, b.pids(), b.login, filepath.Dir(b.brokers[0].output)
	return o
}

// measure runs the case's load once on a broker, after a fill where it reads. during, if not nil,
// runs beside the measured load.
func (c benchCase) measure(b *system, m mode, during func()) (r loadResult, err error) {
	if c.load.Kind == "txn" {
		if err := b.setTransactionLog(m.config); err != nil {
			return r, err
		}
	}
	err = b.withTopic(c.load.Partitions, m.config, func(topic string) error {
		o := c.load.against(b, topic)
		if o.Kind == "consume" {
			o.Kind = "fill"
			if _, err := generate(o); err != nil {
				return err
			}
			o.Kind = "consume"
		}
		if during != nil {
			go during()
		}
		r, err = generate(o)
		return err
	})
	if err != nil {
		err = fmt.Errorf("%s on %s: %w", c.name, b.name, err)
	}
	return r, err
}

// warmUp brings Kafka's compiler to rest: at least d of produce and consume, and the loads of ownCodeLoads.
func warmUp(b *system, d time.Duration, chosen []experiment) error {
	return runUnmeasured(b, append([]loadOptions{
		{Kind: "produce", Partitions: 64, Size: 1024, Linger: 5 * time.Millisecond, Spell: d / 2},
		{Kind: "produce", Partitions: 1, Size: 1024, Linger: 5 * time.Millisecond, Spell: d / 6},
		{Kind: "consume", Partitions: 64, Size: 1024, Records: 500_000, Linger: 5 * time.Millisecond, Spell: d / 6},
		{Kind: "e2e", Partitions: 1, Size: 1024, Rate: 5000, Spell: d / 6},
	}, ownCodeLoads(d, chosen)...))
}

// ownCodeLoads are the warm-ups for those of the chosen experiments that use code of their own in Kafka.
func ownCodeLoads(d time.Duration, chosen []experiment) (loads []loadOptions) {
	for _, e := range chosen {
		var o loadOptions
		switch c := e.(type) {
		case benchCase:
			o = c.load
		case durabilityCase:
			o = c.load
		case sustainedCase, steadyCase:
			o = encodedLoads()[0].load
		}
		switch {
		case o.Kind == "txn":
			o = loadOptions{Kind: "txn", Partitions: 6, Size: 1024, PerCommit: 10, Spell: d}
		case o.Codec != "" || o.ByKey || o.PerBatch > 0:
			o.Spell = d / 6
		case o.Members == 0: // Each group protocol runs its whole load.
			continue
		}
		if !slices.Contains(loads, o) {
			loads = append(loads, o)
		}
	}
	return loads
}

func runUnmeasured(b *system, loads []loadOptions) error {
	for _, o := range loads {
		if _, err := (benchCase{name: "warm-up", load: o}).measure(b, unsynced, nil); err != nil {
			return err
		}
	}
	return nil
}
