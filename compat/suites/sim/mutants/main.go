// Command mutants plants bugs and checks that a test finds each.
//
//	table.go ──► overlay with the bugs ──► go test -c, once per package ──► each bug's test, with that bug selected
//
// Invariants:
//
//	M1  The source tree is not changed.
//	M2  A bug counts as found only if its test fails with the bug, and passes without it.
//	M3  The exit status is 1 if a bug is not found, does not compile, or no longer applies.
//
// Goroutines: one for each core, which tryAll owns. The simulator uses only one core.
package main

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/kafkaproto/tier"
)

func main() {
	seeds := flag.Uint64("seeds", 1000, "simulator seeds to try for each bug")
	only := flag.String("only", "", "run the bugs whose name matches this regular expression")
	flag.Parse()
	if err := run(*only, *seeds); err != nil {
		fmt.Fprintln(os.Stderr, "mutants:", err)
		os.Exit(1)
	}
}

func run(only string, seeds uint64) error {
	pattern, err := regexp.Compile(only)
	if err != nil {
		return err
	}
	chosen := slices.DeleteFunc(slices.Clone(mutants), func(m mutant) bool { return !pattern.MatchString(m.name) })
	if len(chosen) == 0 {
		return fmt.Errorf("no bug matches %q", only)
	}
	// Runs of the same test packages plant the same bugs, and so share a cached build.
	files, err := plant(slices.DeleteFunc(slices.Clone(mutants), func(m mutant) bool {
		return !slices.ContainsFunc(chosen, func(other mutant) bool { return other.by.pkg == m.by.pkg })
	}))
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "mutants")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	r := runner{dir: dir, seeds: seeds, binaries: map[string]string{}}
	if r.overlay, err = writeOverlay(dir, files); err != nil {
		return err
	}
	for _, m := range chosen {
		if err := r.build(m.by.pkg); err != nil {
			return err
		}
	}
	if missed := r.tryAll(chosen); missed > 0 {
		return fmt.Errorf("%d of %d bugs were not found; extend the simulator or TestPairs, or assign another test in table.go", missed, len(chosen))
	}
	return nil
}

// runner builds and runs test binaries that contain the bugs.
type runner struct {
	dir, overlay string
	seeds        uint64
	binaries     map[string]string // by package
	passes       sync.Map          // has each detector that passed without a bug
}

// tryAll prints a row for each bug as its test ends, and returns the number of bugs that were not found.
func (r *runner) tryAll(chosen []mutant) int64 {
	waiting := make(chan mutant, len(chosen))
	for _, m := range chosen {
		waiting <- m
	}
	close(waiting)

	fmt.Print("| bug | result | took |\n|---|---|---|\n")
	var missed atomic.Int64
	var workers sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() {
			for m := range waiting {
				began := time.Now()
				result, found := r.try(m)
				if !found {
					missed.Add(1)
					result = "MISSED: " + result
				}
				fmt.Printf("| %s | %s | %s |\n", m.name, result, time.Since(began).Round(100*time.Millisecond))
			}
		})
	}
	workers.Wait()
	return missed.Load()
}

func (r *runner) build(pkg string) error {
	if r.binaries[pkg] != "" {
		return nil
	}
	binary := filepath.Join(r.dir, fmt.Sprint(len(r.binaries), ".test"))
	build := exec.Command("go", "test", "-c", "-tags=synctests", "-vet=off", "-ldflags=-w", "-overlay", r.overlay, "-o", binary, "./"+pkg)
	build.Dir = cluster.Root()
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("build %s: %w\n%s", pkg, err, out)
	}
	r.binaries[pkg] = binary
	return nil
}

// test runs a test with the named bug, or with none. A count of 0 runs the test as `make test-all` does.
func (r *runner) test(by detector, bug string, first, count uint64) (out string, passed bool) {
	pattern := "^" + strings.ReplaceAll(by.test, "/", "$/^") + "$"
	run := exec.Command(r.binaries[by.pkg], "-test.run="+pattern, "-test.failfast", "-test.v", "-test.timeout=30m")
	run.Dir = filepath.Join(cluster.Root(), by.pkg)
	run.Env = append(os.Environ(), bugVar+"="+bug, tier.AmountVar+"=", tier.SeedVar+"=", "RAPID_NOFAILFILE=true")
	if count > 0 {
		run.Env = append(run.Env, fmt.Sprint(tier.AmountVar, "=", count), fmt.Sprint(tier.SeedVar, "=", first))
	}
	data, err := run.CombinedOutput()
	return string(data), err == nil
}

// try runs the bug's test. The simulator starts with the seed that found the bug last.
func (r *runner) try(m mutant) (result string, found bool) {
	first, count, where := m.by.seed, uint64(0), m.by.test
	if m.by.pkg == simulator {
		count = r.seeds
	}
	out, passed := r.test(m.by, m.name, first, count)
	if passed {
		return where + " passes", false
	}
	cause := failure(out)
	if cause == "" {
		return where + " ended without a failure: " + short(out), false
	}
	if count > 0 {
		first, count = first+max(1, uint64(strings.Count(out, "=== RUN   "+m.by.test+"/")))-1, 1
		where += ", seed " + strconv.FormatUint(first, 10)
	}
	clean := detector{m.by.pkg, m.by.test, first}
	if _, known := r.passes.Load(clean); !known {
		if out, passed = r.test(m.by, "", first, count); !passed {
			return where + " also fails without the bug: " + failure(out), false
		}
		r.passes.Store(clean, true)
	}
	return where + ": " + cause, true
}

var (
	invariantLine = regexp.MustCompile(`seed \d+ \(\w+\), ([\w-]+): `)
	violationLine = regexp.MustCompile(`\d+ violations:\s+(.*)`)
	failureLine   = regexp.MustCompile(`(?m)^(?:panic|fatal error): .*|^--- FAIL`)
)

// failure returns the cause of a test's failure, or "" if the output shows none. A timeout is none, because a slow
// machine causes it too.
func failure(out string) string {
	if strings.Contains(out, "panic: test timed out") {
		return ""
	}
	if m := invariantLine.FindStringSubmatch(out); m != nil {
		return m[1]
	}
	if m := violationLine.FindStringSubmatch(out); m != nil {
		return short(m[1])
	}
	all := failureLine.FindAllString(out, -1)
	if len(all) == 0 {
		return ""
	}
	return cmp.Or(short(strings.TrimPrefix(all[len(all)-1], "--- FAIL")), "fails")
}

// short is the beginning of a message, fit for a table cell.
func short(s string) string {
	s, _, _ = strings.Cut(s, "\n")
	s = strings.ReplaceAll(s, "|", "/")
	if len(s) > 80 {
		s = s[:80] + "…"
	}
	return s
}
