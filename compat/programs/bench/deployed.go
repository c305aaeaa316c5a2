package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"time"
)

// deployedSettings are the flags of the benchmark of secured clusters.
type deployedSettings struct {
	on, redraw       bool
	systems, results string
}

func (d *deployedSettings) register(f *flag.FlagSet) {
	f.BoolVar(&d.on, "deployed", false, "measure three brokers with TLS, SCRAM and ACLs, under keyed producers and a consumer group")
	f.StringVar(&d.systems, "deployed-systems", "sluice,kafka", "sluice, kafka, or NAME=PATH for another Sluice binary, with commas")
	f.StringVar(&d.results, "deployed-results", "", "JSON file for the results; the chart gets the same name with .svg")
	f.BoolVar(&d.redraw, "deployed-redraw", false, "measure nothing: print the table and draw the chart of -deployed-results")
}

// contender is a system of the comparison.
type contender struct {
	name   string
	binary string // of Sluice; empty for Kafka
}

func (c contender) isKafka() bool { return c.binary == "" }

// parseContenders reads -deployed-systems. The name sluice stands for the binary at path.
func parseContenders(list, path string, withKafka bool) ([]contender, error) {
	var all []contender
	for item := range strings.SplitSeq(list, ",") {
		name, binary, _ := strings.Cut(item, "=")
		c := contender{name: name, binary: binary}
		switch {
		case item == "sluice":
			c = contender{name: "Sluice", binary: path}
		case item == "kafka" && !withKafka:
			continue
		case item == "kafka":
			c = contender{name: "Kafka"}
		case name == "" || binary == "":
			return nil, fmt.Errorf("-deployed-systems has %q, want sluice, kafka or NAME=PATH", item)
		}

		if slices.ContainsFunc(all, func(other contender) bool { return other.name == c.name }) {
			return nil, fmt.Errorf("-deployed-systems has %s twice", c.name)
		}
		all = append(all, c)
	}

	if len(all) == 0 {
		return nil, errors.New("-deployed-systems and -kafka=false leave no system")
	}
	return all, nil
}

// visit is the life of one cluster, which measures the rows once for each of its pairs.
type visit struct {
	contender
	pairs []int
}

// planVisits orders the clusters, of which only one runs at a time. Sluice's binaries alternate, and swap places in each
// pair. Kafka comes last, and stays for all pairs, because a restart would discard its compiled code.
func planVisits(contenders []contender, pairs int) []visit {
	var visits []visit
	var all []int
	binaries := slices.DeleteFunc(slices.Clone(contenders), contender.isKafka)
	for pair := range pairs {
		for _, c := range binaries {
			visits = append(visits, visit{contender: c, pairs: []int{pair}})
		}
		slices.Reverse(binaries)
		all = append(all, pair)
	}

	if i := slices.IndexFunc(contenders, contender.isKafka); i >= 0 {
		visits = append(visits, visit{contender: contenders[i], pairs: all})
	}
	return visits
}

// runDeployed measures the rows whose names match. A failed row does not end the run.
func (s settings) runDeployed(path string, only *regexp.Regexp) error {
	contenders, err := parseContenders(s.deployed.systems, path, s.kafka)
	if err != nil {
		return err
	}

	rows := slices.DeleteFunc(deployedRows(), func(r deployedRow) bool { return !only.MatchString(r.name) })
	if len(rows) == 0 {
		return fmt.Errorf("no row matches %q", only)
	}
	if err := installClients(rows); err != nil {
		return err
	}

	report := &deployedReport{
		Date: time.Now().UTC().Format(time.DateOnly), Commit: head(), Kernel: kernel(), Cores: runtime.NumCPU(), With: s.with,
	}
	for _, c := range contenders {
		report.Systems = append(report.Systems, c.name)
	}
	if err := report.save(s.deployed.results); err != nil {
		return err
	}

	for _, v := range planVisits(contenders, s.pairs) {
		err = errors.Join(err, s.runVisit(v, rows, report))
	}
	return errors.Join(err, s.publish(report))
}

func (s settings) runVisit(v visit, rows []deployedRow, report *deployedReport) error {
	if v.isKafka() {
		rows = slices.DeleteFunc(slices.Clone(rows), func(r deployedRow) bool { return r.sluiceOnly })
	}
	if len(rows) == 0 {
		return nil
	}

	dir, err := os.MkdirTemp(s.dir, "deployed-")
	if err != nil {
		return err
	}
	progress("starting %s", v.name)
	sys, err := newDeployed(v.contender, dir, s.with)
	if err != nil {
		return err
	}
	defer sys.discard()
	if err := sys.startDeployed(); err != nil {
		return err
	}

	if v.isKafka() {
		s.profiles = ""
		if report.WarmUp, err = warmUntilCompiled(sys, deployedWarmUp(sys, rows), s.warm); err != nil {
			return err
		}
	}

	var failures error
	for _, pair := range v.pairs {
		for _, row := range rows {
			result, err := row.within(s.spell).measure(sys, s.profilePrefix(v.name, row, pair))
			result.Pair = pair
			if err != nil {
				result.Error = err.Error()
				failures = errors.Join(failures, fmt.Errorf("%s on %s: %w", row.name, v.name, err))
			}
			progress("%s", result)

			report.Results = append(report.Results, result)
			failures = errors.Join(failures, report.save(s.deployed.results))
		}
	}
	return failures
}

// profilePrefix is empty unless the run is profiled.
func (s settings) profilePrefix(system string, row deployedRow, pair int) string {
	if s.profiles == "" || pair > 0 {
		return ""
	}
	return filepath.Join(s.profiles, fileName(system+" "+row.name))
}

func (s settings) redrawDeployed() error {
	if s.deployed.results == "" {
		return errors.New("-deployed-redraw needs -deployed-results")
	}

	report, err := loadDeployedReport(s.deployed.results)
	if err != nil {
		return err
	}
	return s.publish(report)
}

// publish prints the table, and draws the chart beside the results.
func (s settings) publish(report *deployedReport) error {
	text := report.markdown()
	fmt.Print(text)
	if s.out != "" {
		if err := os.WriteFile(s.out, []byte(text), 0o644); err != nil {
			return err
		}
	}
	if s.deployed.results == "" {
		return nil
	}

	file := strings.TrimSuffix(s.deployed.results, ".json") + ".svg"
	curves := report.curves()
	if len(curves) == 0 {
		progress("drawing no chart, because no row of the sweep has a result")
		if err := os.Remove(file); !errors.Is(err, os.ErrNotExist) { // An earlier run's chart would pass for this one's.
			return err
		}
		return nil
	}

	progress("drawing %s", file)
	return os.WriteFile(file, []byte(drawChart(curves, report.Cores, report.WarmUp)), 0o644)
}
