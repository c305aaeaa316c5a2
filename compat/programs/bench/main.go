// Command bench puts the same franz-go load on this broker and on Apache Kafka in turn and prints
// what each needed for it, as ratios.
//
//	make bench CASE=kafka ──▶ bench ──exec──▶ sluice serve (one, or three)    one case: A B A B …, a topic each
//	                       │  └──exec──▶ Kafka, as many (warmed up)
//	                       └──exec──▶ bench load ──TCP──▶ the one whose turn it is
//	                                     └── /proc/PID/stat of its brokers at both ends of the spell
//
// Invariants:
//
//	M1  Both systems get the same load from the same binary, one at a time, on the same file systems;
//	    the other one idles meanwhile. With -apart each of several brokers has one of its own (disks).
//	M2  Every line names both modes: what was synced before an acknowledgement decides the rest.
//	M3  A figure is the median over the pairs, and so is its ratio; the spread of each is shown.
//	M4  A topic's files are gone before the next run begins.
//
// With -clients, the loads are those of seven client libraries with their defaults. See compat/suites/drill/apps/start.
//
// With -volume, each broker's file system is on a device with the limits of a cloud volume, which package volume
// serves from memory. With -full, such a broker has thousands of partitions and segments.
//
// With -distances, the driver runs in a network namespace of its own, and delays the packets between the brokers.
//
// With -overload, a small application runs beside bulk loads that fill such volumes, the links or the CPU.
//
// With -age, it compares two Sluice clusters that differ only in the length of their history.
//
// With -deployed, secured clusters run one after the other, under applications on three clients. See apps/start.
//
// With SLUICE_BIN set to a broker binary, a run compiles nothing. It must start within the repository.
//
// CPU seconds per GB hold on a noisy machine; rates and latencies are only worth their ratio. The
// go benchmarks of this folder measure the same paths over loopback within one process, with
// allocations.
//
// Goroutines: the load generator's sender; in the driver, the download of profiles, the two of a link, the reader of an
// application's output, the members of a late group, the syncs of volumes and the workers of a request load;
// in an application, the sender and the group's members.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/volume"
)

func main() {
	volume.ServeIfAsked()
	var err error
	if len(os.Args) > 1 && os.Args[1] == "load" {
		err = runLoad(os.Stdin, os.Stdout)
	} else if len(os.Args) > 1 && os.Args[1] == "application" {
		err = runApplication(os.Stdin, os.Stdout)
	} else if len(os.Args) > 1 && os.Args[1] == "bulk" {
		err = runBulk(os.Stdin)
	} else {
		err = compare(os.Args[1:])
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

// settings are the driver's flags.
type settings struct {
	dir, only, profiles, out string
	with, tier               string
	pairs, samples           int
	warm, spell              time.Duration
	kafka, apart, manual     bool
	zones, expansion         bool
	clients                  bool
	distances                distances
	age                      ageSettings
	deployed                 deployedSettings
	full                     fullSettings
	overload                 overloadSettings
	sustained                sustainedSettings
	steady                   steadySettings
	volume                   volumeSettings
}

func parse(args []string) (settings, error) {
	var s settings
	f := flag.NewFlagSet("bench", flag.ContinueOnError)
	f.StringVar(&s.dir, "dir", "", "directory for both brokers' data; a temporary one when empty")
	f.StringVar(&s.tier, "tier", "/dev/shm", "directory for both brokers' objects in the tiering case, so that they do not share the brokers' disk")
	f.StringVar(&s.only, "only", "", "run the cases whose name and modes match this regular expression")
	f.StringVar(&s.profiles, "profiles", "", "directory for CPU profiles of this broker, one per case")
	f.StringVar(&s.out, "out", "", "file for the table, beside standard output")
	f.StringVar(&s.with, "with", "", "settings of this broker, key=value with commas; the table names them")
	f.IntVar(&s.pairs, "pairs", 3, "runs on each broker")
	f.IntVar(&s.samples, "samples", 20, "faults of each kind on each system")
	f.DurationVar(&s.warm, "warm", time.Minute, "Kafka's warm-up; with -clients, -manual, -deployed, -distances and -volume, it ends earlier if the compilers are idle")
	f.DurationVar(&s.spell, "spell", 0, "longest measured time of one run, or with -clients that time; 0 is each case's own")
	f.BoolVar(&s.kafka, "kafka", true, "run Kafka too")
	f.BoolVar(&s.apart, "apart", false, "give each of several brokers a file system of its own, if the user may make one")
	f.BoolVar(&s.manual, "manual", false, "measure the manual's figures for a local disk, and print their rows; -only then chooses parts by name")
	f.BoolVar(&s.clients, "clients", false, "measure seven clients with their defaults on three brokers; the rows on volumes need what -volume does")
	f.Var(&s.distances, "distances", "run the cases at a distance, with these round trips between brokers: milliseconds, with commas")
	f.BoolVar(&s.zones, "zones", false, "compare direct replication with replication through the bucket, with a network namespace per zone")
	f.BoolVar(&s.expansion, "expansion", false, "measure one busy topic before and after three brokers join three, on the volumes of -volume")
	s.age.register(f)
	s.deployed.register(f)
	s.full.register(f)
	s.overload.register(f)
	s.sustained.register(f)
	s.steady.register(f)
	s.volume.register(f)
	err := f.Parse(args)
	s.volume.on = s.volume.on || s.full.on || s.expansion
	return s, err
}

// compare runs everything and prints the table.
func compare(args []string) error {
	s, err := parse(args)
	if err != nil {
		return err
	}
	only, err := regexp.Compile(s.only)
	if err != nil {
		return err
	}
	if s.deployed.redraw {
		return s.redrawDeployed()
	}
	if s.overload.on && os.Getenv(ownMountsVar) == "" {
		return inNamespace(mountNamespace|networkNamespace, ownMountsVar)
	}
	mounts := (s.volume.on && s.volume.device.MiBps > 0) || (s.clients && len(chosenClientRows(only, true)) > 0)
	if mounts && os.Getenv(ownMountsVar) == "" {
		return inNamespace(mountNamespace, ownMountsVar)
	}
	if (len(s.distances) > 0 || s.zones) && os.Getenv(ownNetworkVar) == "" {
		return inNamespace(networkNamespace, ownNetworkVar)
	}
	if s.dir == "" {
		if s.dir, err = os.MkdirTemp("", "sluice-bench-"); err != nil {
			return err
		}
		defer os.RemoveAll(s.dir)
	}
	path, err := buildSluice(s.dir)
	if err != nil {
		return err
	}
	if s.age.on {
		return s.runAge(path)
	}
	if s.deployed.on {
		return s.runDeployed(path, only)
	}
	if s.zones {
		return s.runZones(path, only)
	}
	t := newTable(s)
	if s.clients {
		return s.runClients(t, path, only)
	}
	if len(s.distances) > 0 {
		return s.runDistances(t, path, only)
	}
	if s.expansion {
		return s.runExpansion(t, path)
	}
	if s.overload.on {
		return s.runOverload(t, path, only)
	}
	if s.full.on {
		return s.runFull(t, path, only)
	}
	if s.volume.on {
		return s.runVolume(t, path, only)
	}
	if s.manual {
		return s.runManual(t, path, only)
	}
	for _, n := range []int{1, 3} {
		chosen := slices.DeleteFunc(experiments(), func(e experiment) bool {
			return e.size() != n || !only.MatchString(e.key())
		})
		idle := n == 1 && only.MatchString("start idle")
		if len(chosen) == 0 && !idle {
			continue
		}
		err = errors.Join(err, s.runOn(t, n, path, idle, chosen))
	}
	return errors.Join(err, t.print(s.out))
}

// experiment is what is measured on running systems.
type experiment interface {
	key() string // what -only chooses by
	size() int   // brokers of a system
	run(t *table, systems []*system, s settings) error
}

func experiments() []experiment {
	var all []experiment
	for _, c := range cases() {
		all = append(all, c)
	}
	all = append(all, durabilityCases()...)
	all = append(all, sustainedCase{1}, sustainedCase{3}, steadyCase{}, trickleCase{})
	all = append(all, mirrorCase{300_000}) // before the faults, from which Kafka recovers slowly
	var restarting []experiment            // A restart undoes Kafka's warm-up.
	for _, c := range requestCases() {
		if c.settings != nil {
			restarting = append(restarting, c)
		} else {
			all = append(all, c)
		}
	}
	for _, c := range faultCases() {
		all = append(all, c)
	}
	all = append(all, stormCase{partitions: 6000, views: 4, clients: 1000})
	for _, c := range indexCases() {
		all = append(all, c)
	}
	all = append(all, floorCase{}, newDelayCase(), idleCase{3, 9_990}, quotaCase{})
	all = append(all, restarting...)
	return append(all, tieringCase{}, uploadCase{}, bucketCase{}, securedCase{})
}

// runOn runs experiments on systems of n brokers each.
func (s settings) runOn(t *table, n int, path string, idle bool, chosen []experiment) (err error) {
	dir := filepath.Join(s.dir, fmt.Sprint("of-", n))
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	d, err := newDisks(dir, n, s.apart)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, d.close()) }()
	systems, err := s.prepare(path, dir, d.dirs)
	if err != nil {
		return err
	}
	if idle {
		if err := startAndIdle(t, systems, s.pairs); err != nil {
			return err
		}
	}
	defer func() {
		for _, sys := range systems {
			sys.stop()
		}
	}()
	for _, sys := range systems {
		if _, err := sys.start(); err != nil {
			return err
		}
	}
	if len(systems) > 1 {
		if err := s.warmKafka(systems[1], chosen); err != nil {
			return err
		}
	}
	for _, c := range chosen {
		err = errors.Join(err, c.run(t, systems, s))
	}
	return err
}

// warmKafka prepares Kafka for the chosen experiments. Published figures wait for its compilers.
func (s settings) warmKafka(kafka *system, chosen []experiment) error {
	if !s.manual {
		progress("warming Kafka up for %s", s.warm)
		return warmUp(kafka, s.warm, chosen)
	}

	_, err := warmUntilCompiled(kafka, warmUpSteps(kafka, s.manualWarmUp(chosen)), s.warm)
	return err
}

// prepare configures ours and formats Kafka's directories; nothing runs when it returns.
func (s settings) prepare(path, dir string, data []string) ([]*system, error) {
	ours, err := newSluice(path, dir, data, s.with)
	if err != nil || !s.kafka {
		return []*system{ours}, err
	}
	progress("formatting Kafka's directories")
	their, err := newKafka(dir, data)
	return []*system{ours, their}, err
}

func progress(format string, args ...any) {
	fmt.Fprintf(os.Stderr, "%s %s\n", time.Now().Format("15:04:05"), fmt.Sprintf(format, args...))
}

func (c benchCase) key() string { return fmt.Sprintf("%s %s %s", c.name, c.ours.name, c.their.name) }
func (c benchCase) size() int   { return c.brokers }

// shorten applies -spell. With -manual it also limits the warm-up and the backlog of each run.
func (s settings) shorten(o loadOptions) loadOptions {
	if s.spell > 0 {
		o.Spell = min(o.Spell, s.spell)
	}
	if s.manual && o.Kind != "share" { // Share consumers wait for their assignments.
		o.Warm = min(o.Warm, time.Second+time.Duration(3*o.Partitions)*time.Millisecond)
	}
	if s.manual {
		o.Records = min(o.Records, 1_000_000)
	}
	return o
}

// run measures the case in turn on each broker and adds its lines.
func (c benchCase) run(t *table, systems []*system, s settings) error {
	c.load = s.shorten(c.load)
	results := make([][]loadResult, len(systems))
	for pair := range s.pairs {
		for i, b := range systems {
			m := []mode{c.ours, c.their}[i]
			r, err := c.runOnce(b, m, i == 0 && pair == 0, s)
			if err != nil {
				return err
			}
			results[i] = append(results[i], r)
		}
	}
	for _, l := range c.lines {
		var figures [][]float64
		for _, rs := range results {
			figures = append(figures, l.ofEach(rs))
		}
		t.add(c.name, c.ours.name, c.their.name, l, figures)
		if l.what == rate.what && c.load.Kind != "consume" {
			t.setDeviceWrites(results)
		}
	}
	return nil
}

// runOnce measures one run and reports it.
func (c benchCase) runOnce(b *system, m mode, profiled bool, s settings) (loadResult, error) {
	var during func()
	if profiled {
		during = c.profiler(b, m, s)
	}
	r, err := c.measure(b, m, during)
	if err == nil && c.load.Spell > 0 && r.Records == 0 { // Its latencies would be shown as zero.
		return r, fmt.Errorf("%s on %s: no record in %s; lengthen -spell or -warm", c.name, b.name, c.load.Spell)
	}
	if err == nil {
		progress("%s, %s %s: %.0f/s, %.2f CPU-s/GB, p50 %.2f p99 %.2f p99.9 %.2f ms", c.name, b.name, m.name,
			r.rate(), r.cpuPerGB(), r.P50, r.P99, r.P999)
	}
	return r, err
}

// profiler returns what profiles a run of the case, or nil without -profiles.
func (c benchCase) profiler(b *system, m mode, s settings) func() {
	if s.profiles == "" {
		return nil
	}
	name := filepath.Join(s.profiles, fileName(c.name+" "+m.name))
	return func() { b.profile(name, c.load.Warm+time.Second/2, c.load.Spell-time.Second) }
}

// startAndIdle measures starts, on directories that exist, and what a broker holds ten seconds after.
func startAndIdle(t *table, systems []*system, pairs int) error {
	first, resident, busy := make([][]float64, len(systems)), make([][]float64, len(systems)), make([][]float64, len(systems))
	for range pairs {
		for i, s := range systems {
			took, err := s.start()
			if err != nil {
				return err
			}
			time.Sleep(5 * time.Second)
			b := s.brokers[0]
			before, err := cpuSeconds(b.pid())
			if err != nil {
				return err
			}
			time.Sleep(5 * time.Second)
			after, err := cpuSeconds(b.pid())
			if err != nil {
				return err
			}
			mb, err := residentMB(b.pid())
			if err != nil {
				return err
			}
			s.stop()
			progress("%s: first answer after %s, idle %.1f MB, %.1f %% of a core", b.name, took, mb, (after-before)/5*100)
			first[i] = append(first[i], took.Seconds()*1e3)
			resident[i], busy[i] = append(resident[i], mb), append(busy[i], (after-before)/5*100)
		}
	}
	t.add("start", "serve", "", line{what: "exec to first answer, ms", format: "%.0f", goal: 50, less: true, alone: true}, first)
	t.add("idle", "serve", "", line{what: "resident MB", format: "%.1f", goal: 30, less: true, alone: true}, resident)
	t.add("idle", "serve", "", line{what: "% of a core", format: "%.1f", less: true}, busy)
	return nil
}
