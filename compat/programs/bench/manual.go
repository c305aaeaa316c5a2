package main

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"time"
)

// stage is a set of parts that share one start of the brokers, and one warm-up of Kafka.
type stage struct {
	brokers int
	kafka   bool
	parts   []part
}

// part is a group of rows of the manual.
type part struct {
	name  string
	keys  string // a regular expression that chooses its experiments
	pairs int    // a limit for the parts with long runs; 0 leaves -pairs
}

// manualStages has the manual's rows for a local disk.
func manualStages() []stage {
	return []stage{
		{brokers: 1, kafka: true, parts: []part{
			{name: "sustained", keys: `^sustained, RF 1`, pairs: 2},
			{name: "steady", keys: `^steady`},
			{name: "durability", keys: `^durability.* 16 x`},
			{name: "waiting", keys: `^everyday, RF 1: (1|100) waiting`},
			{name: "lz4", keys: `^produce.*JSON, lz4.* 16 KiB.* strict`},
			{name: "produce", keys: `^produce 1 KiB, 64 partitions strict`},
			{name: "consume", keys: `^consume 1 KiB, 64`},
		}},
		{brokers: 1, parts: []part{{name: "uploads", keys: `^object storage, uploads`}}},
		{brokers: 3, parts: []part{{name: "replication", keys: `^RF 3: pre-encoded`}}},
		{brokers: 3, kafka: true, parts: []part{
			{name: "sustained-cluster", keys: `^sustained, RF 3`, pairs: 1},
			{name: "failover", keys: `^failover, leader killed`},
		}},
	}
}

func (p part) experiments() []experiment {
	keys := regexp.MustCompile(p.keys)
	return slices.DeleteFunc(experiments(), func(e experiment) bool { return !keys.MatchString(e.key()) })
}

// stagedPart is a part as an experiment.
type stagedPart struct {
	part
	brokers int
}

func (p stagedPart) key() string { return p.name }
func (p stagedPart) size() int   { return p.brokers }

func (p stagedPart) run(t *table, systems []*system, s settings) (err error) {
	if p.pairs > 0 {
		s.pairs = min(s.pairs, p.pairs)
		progress("part %s has %d pair(s)", p.name, s.pairs)
	}
	began, chosen := time.Now(), p.experiments()
	for _, e := range chosen {
		err = errors.Join(err, e.run(t, systems, s))
	}
	progress("part %s took %.0f s", p.name, time.Since(began).Seconds())
	if err != nil {
		progress("part %s FAILED: %v", p.name, err)
	}
	return err
}

// manualWarmUp returns the loads that the chosen parts measure, each once.
func (s settings) manualWarmUp(chosen []experiment) (loads []loadOptions) {
	for _, e := range chosen {
		var own []loadOptions
		switch c := e.(type) {
		case stagedPart:
			own = s.manualWarmUp(c.experiments())
		case benchCase:
			own = append(own, s.shorten(c.load))
		default: // The others send pre-encoded batches, or probe with single records.
			own = append(own, encodedLoads()[0].load)
		}

		for _, o := range own {
			if !slices.Contains(loads, o) {
				loads = append(loads, o)
			}
		}
	}
	return loads
}

// runManual measures the parts whose names match, and prints each row when it is done.
func (s settings) runManual(t *table, path string, only *regexp.Regexp) (err error) {
	if s.out != "" {
		return errors.New("-manual prints its rows to standard output: redirect that instead of using -out")
	}
	var stages []stage
	for _, st := range manualStages() {
		if st.parts = slices.DeleteFunc(st.parts, func(p part) bool { return !only.MatchString(p.name) }); len(st.parts) > 0 {
			stages = append(stages, st)
		}
	}
	if len(stages) == 0 {
		return fmt.Errorf("no part of the manual matches %q", only)
	}
	fmt.Printf("%s\n| load | modes | figure | Sluice | Kafka | ratio |\n| --- | --- | --- | --- | --- | --- |\n", t.conditions())
	for _, st := range stages {
		var chosen []experiment
		for _, p := range st.parts {
			chosen = append(chosen, stagedPart{p, st.brokers})
		}
		staged := s
		staged.kafka = s.kafka && st.kafka
		idle := st.kafka && st.brokers == 1 && s.only == ""
		err = errors.Join(err, staged.runOn(t, st.brokers, path, idle, chosen))
	}
	return err
}
