package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"time"
)

const (
	oldWeeks = 10
	// ageNoise is the ratio up to which a cost counts as unchanged.
	ageNoise = 1.5
	// chartsExpire is how long a broker keeps the console's charts of a deleted group or topic, and one more sample.
	chartsExpire = 15*time.Minute + 5*time.Second
)

// ageSettings are the flags of the comparison between a new, a young and an old cluster.
type ageSettings struct {
	on    bool
	scale float64
	wait  time.Duration
}

func (a *ageSettings) register(f *flag.FlagSet) {
	f.BoolVar(&a.on, "age", false, "compare clusters with no history, one week and ten; -only then chooses kinds of history by name")
	f.Float64Var(&a.scale, "age-scale", 1, "with -age, the factor for the number of events in a week")
	f.DurationVar(&a.wait, "age-wait", chartsExpire,
		"with -age, the time in which transactional ids expire; below the default, the heap includes the console's charts; 0 omits expired history")
}

// agedClusters have the history of no week, of one, and of oldWeeks.
type agedClusters [3]*agedCluster

// ageFigures has a cost for each of agedClusters.
type ageFigures [len(agedClusters{})]float64

func (all agedClusters) inParallel(f func(*agedCluster) error) error {
	errs := make([]error, len(all))
	var running sync.WaitGroup
	for i, c := range all {
		running.Go(func() { errs[i] = f(c) })
	}
	running.Wait()
	return errors.Join(errs...)
}

// runAge compares the clusters while they retain their history, and again after it has expired. It fails if a cost has
// grown more than it may.
func (s settings) runAge(path string) error {
	if s.age.scale <= 0 || s.pairs < 1 {
		return errors.New("-age-scale and -pairs must be positive")
	}
	only, err := regexp.Compile(s.only)
	if err != nil {
		return err
	}

	r := ageReport{settings: s}
	for i, weeks := range []float64{0, 1, oldWeeks} {
		c := &agedCluster{weeks: weeks * s.age.scale, kinds: only, idExpiration: s.age.wait}
		defer c.close()
		if err := c.open(path, filepath.Join(s.dir, fmt.Sprint("weeks-", weeks)), s.with); err != nil {
			return err
		}
		r.clusters[i] = c
	}

	for _, kind := range weekOfHistory {
		if err := r.clusters.inParallel(func(c *agedCluster) error { return c.generate(kind) }); err != nil {
			return err
		}
	}
	generated := time.Now()

	err = r.compare("retained")
	if err == nil && s.age.wait > 0 {
		err = r.compareExpired(generated)
	}
	return errors.Join(err, r.print())
}

type ageReport struct {
	settings
	clusters agedClusters
	rows     []string
	grown    []error
}

func (r *ageReport) compareExpired(generated time.Time) error {
	if err := r.clusters.inParallel((*agedCluster).expire); err != nil {
		return err
	}

	wait := r.age.wait
	if wait < chartsExpire {
		wait = max(wait-time.Since(generated), 0)
	}
	progress("waiting %v for transactional ids and the console's charts to expire", wait.Round(time.Second))
	time.Sleep(wait)

	if err := r.clusters.inParallel((*agedCluster).awaitExpiredIDs); err != nil {
		return err
	}
	return r.compare("expired")
}

func (r *ageReport) compare(history string) error {
	if err := r.clusters.inParallel((*agedCluster).writeLiveData); err != nil {
		return err
	}
	if err := r.saveProfiles(history); err != nil {
		return err
	}

	for _, cost := range ageCosts {
		var samples [len(ageFigures{})][]float64
		for range r.pairs {
			figures, err := cost.measure(r.clusters)
			if err != nil {
				return fmt.Errorf("%s with %s history: %w", cost.what, history, err)
			}
			for i, figure := range figures {
				samples[i] = append(samples[i], figure)
			}
		}
		r.add(history, cost, middle(samples[0]), middle(samples[1]), middle(samples[2]))
	}
	return nil
}

// saveProfiles saves the heap of the young and the old leader, and their CPU during writes.
func (r *ageReport) saveProfiles(history string) error {
	if r.profiles == "" {
		return nil
	}

	for i, age := range []string{"young", "old"} {
		c := r.clusters[i+1]
		name := filepath.Join(r.profiles, history+"-"+age)
		if err := errors.Join(c.brokers[0].fetch(name+".pprof", "heap?gc=1"), c.profileWrites(name+"-cpu.pprof")); err != nil {
			return err
		}
	}
	return nil
}

// ageLimit returns the most that the old cluster may cost. A cost that may grow is also held to its part without the
// fixed costs of a new cluster, which would hide a growth that is faster than linear.
func ageLimit(mayGrow bool, fixed, young float64) float64 {
	if !mayGrow {
		return ageNoise * young
	}

	week := max(young-fixed, fixed/4) // A smaller difference is within the noise of both figures.
	return min(oldWeeks*young, fixed+ageNoise*oldWeeks*week)
}

func (r *ageReport) add(history string, cost ageCost, fixed, young, old float64) {
	limit := ageLimit(cost.linear && history == "retained", fixed, young)
	if old > limit {
		r.grown = append(r.grown, fmt.Errorf("%s has grown %.1f times with %s history", cost.what, old/young, history))
	}

	row := fmt.Sprintf("| %s | %s | %.1f | %.1f | %.1f | %.1f |", history, cost.what, fixed, young, old, limit)
	r.rows = append(r.rows, row)
	progress("%s", row)
}

func (r *ageReport) print() error {
	text := fmt.Sprintf("Scale %g, median of %d.\n\n| history | cost | new | one week | ten weeks | limit |\n%s|\n%s\n",
		r.age.scale, r.pairs, strings.Repeat("| --- ", 6), strings.Join(r.rows, "\n"))
	fmt.Print(text)

	err := errors.Join(r.grown...)
	if r.out != "" {
		err = errors.Join(err, os.WriteFile(r.out, []byte(text), 0o644))
	}
	return err
}
