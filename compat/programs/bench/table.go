package main

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
)

// table collects lines and prints them as Markdown.
type table struct {
	s    settings
	rows []string
}

func newTable(s settings) *table { return &table{s: s} }

// spread formats the median, and the least and the most of several figures.
func (t *table) spread(format string, f []float64) string {
	show := func(v float64) string {
		if t.s.manual {
			return groupDigits(fmt.Sprintf(format, v))
		}
		return fmt.Sprintf(format, v)
	}
	if len(f) < 2 {
		return show(middle(f))
	}
	return fmt.Sprintf("%s (%s–%s)", show(middle(f)), show(slices.Min(f)), show(slices.Max(f)))
}

// groupDigits puts commas between the thousands of a number.
func groupDigits(number string) string {
	whole, _, _ := strings.Cut(number, ".")
	for at := len(whole) - 3; at > 0 && whole[at-1] != '-'; at -= 3 {
		number = number[:at] + "," + number[at:]
	}
	return number
}

// add puts one line in. With -manual it also prints the line at once, in the form of the manual.
func (t *table) add(name, ours, their string, l line, figures [][]float64) {
	show := t.spread
	kafka, ratio, goal, met := "", "", "", ""
	judged := middle(figures[0])
	if len(figures) > 1 {
		ratios := make([]float64, min(len(figures[0]), len(figures[1])))
		for pair := range ratios {
			ratios[pair] = figures[0][pair] / figures[1][pair]
		}
		kafka, ratio = show(l.format, figures[1]), show("%.2f", ratios)
		if fmt.Sprintf(l.format, slices.Min(figures[1])) == fmt.Sprintf(l.format, 0.0) {
			ratio = ""
		}
		if !l.alone {
			judged = middle(ratios)
		}
	}
	if l.goal != 0 && (l.alone || len(figures) > 1) {
		sign, ok := "≥", judged >= l.goal
		if l.less {
			sign, ok = "≤", judged <= l.goal
		}
		goal = fmt.Sprintf("%s %.3g", sign, l.goal)
		if !l.alone {
			goal += " ×"
		}
		met = map[bool]string{true: "yes", false: "no"}[ok]
	}
	t.rows = append(t.rows, fmt.Sprintf("| %s | %s | %s | %s | %s | %s | %s | %s | %s | |",
		name, l.what, ours, their, show(l.format, figures[0]), kafka, ratio, goal, met))
	if !t.s.manual {
		progress("%s", t.rows[len(t.rows)-1])
		return
	}
	if kafka != "" {
		ours += " / " + their
	}
	fmt.Printf("| %s | %s | %s | %s | %s | %s |\n", name, ours, l.what, show(l.format, figures[0]), kafka, ratio)
}

// setDeviceWrites fills the last column of the last line.
func (t *table) setDeviceWrites(results [][]loadResult) {
	var cells []string
	for _, runs := range results {
		var writes []float64
		for _, r := range runs {
			writes = append(writes, writesPerRecord.of(r))
		}
		cells = append(cells, fmt.Sprintf(writesPerRecord.format, middle(writes)))
	}
	row := &t.rows[len(t.rows)-1]
	*row = strings.TrimSuffix(*row, "|") + strings.Join(cells, ", ") + " |"
}

// middle is the median, the mean of the two in the middle of an even number.
func middle(f []float64) float64 {
	s := slices.Sorted(slices.Values(f))
	if len(s) == 0 {
		return 0
	}
	return (s[(len(s)-1)/2] + s[len(s)/2]) / 2
}

// conditions describes the machine and the loads.
func (t *table) conditions() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s, commit %s, %d cores, %s, %s. Median of %d runs each (least–most)",
		time.Now().UTC().Format("2006-01-02 15:04 UTC"), head(), runtime.NumCPU(), kernel(), runtime.Version(), t.s.pairs)
	if t.s.clients {
		fmt.Fprintf(&b, ".\n%s\n", t.s.clientConditions())
		return b.String()
	}
	if t.s.expansion {
		fmt.Fprintf(&b, ".\n%s Sluice with its defaults and %q.\n", t.s.volume.disk(), t.s.with)
		return b.String()
	}
	if t.s.overload.on {
		fmt.Fprintf(&b, "; Kafka 4.4.0, not warmed up.\nEach broker has its own volume with XFS. All clients are franz-go. "+
			"The loads are scaled by %g. Sluice with its defaults and %q.\n", t.s.overload.scale, t.s.with)
		return b.String()
	}
	if t.s.full.on {
		fmt.Fprintf(&b, "; Kafka 4.4.0.\n%s Sluice with its defaults and %q.\n", t.s.volume.disk(), t.s.with)
		return b.String()
	}
	if t.s.volume.on {
		fmt.Fprintf(&b, "; Kafka 4.4.0 warmed up for at most %s, and ran after Sluice.\n%s Sluice with its defaults and %q.\n", t.s.warm, t.s.volume, t.s.with)
		return b.String()
	}
	if t.s.manual || len(t.s.distances) > 0 {
		fmt.Fprintf(&b, "; Kafka 4.4.0 warmed up for at most %s.\n", t.s.warm)
	} else {
		fmt.Fprintf(&b, "; Kafka 4.4.0 warmed up for %s.\n", t.s.warm)
	}
	fmt.Fprintf(&b, "Load: franz-go in a process of its own, no compression, acks=all, idempotent, round robin unless keyed, linger 5 ms (end to end and waiting clients: 0).\n")
	if len(t.s.distances) > 0 {
		fmt.Fprintln(&b, distanceConditions())
	} else {
		fmt.Fprintf(&b, "Pre-encoded loads: 100 connections, one acks=all request in flight on each, 300 partitions, not idempotent.\n")
	}
	if t.s.spell > 0 {
		fmt.Fprintf(&b, "Each run was measured for at most %s, except in the sustained and upload cases.\n", t.s.spell)
	}
	if t.s.with != "" {
		fmt.Fprintf(&b, "Sluice with %s.\n", t.s.with)
	}
	return b.String()
}

func (t *table) print(file string) error {
	var b strings.Builder
	fmt.Fprintln(&b, t.conditions())
	fmt.Fprintf(&b, "| case | figure | sluice mode | Kafka mode | sluice | Kafka | ratio | goal | met | device writes/record, sluice and Kafka |\n|---|---|---|---|---|---|---|---|---|---|\n")
	for _, r := range t.rows {
		fmt.Fprintln(&b, r)
	}
	fmt.Print(b.String())
	if file == "" {
		return nil
	}
	return os.WriteFile(file, []byte(b.String()), 0o644)
}

func head() string {
	c := exec.Command("git", "describe", "--always", "--dirty")
	c.Dir = cluster.Root()
	out, err := c.Output()
	if err != nil {
		return "unknown"
	}
	return strings.TrimSpace(string(out))
}

func kernel() string {
	out, err := os.ReadFile("/proc/sys/kernel/osrelease")
	if err != nil {
		return runtime.GOOS
	}
	return "Linux " + strings.TrimSpace(string(out))
}

// fileName makes a name out of a case's.
func fileName(name string) string {
	return strings.Map(func(r rune) rune {
		if r == ' ' || r == '/' || r == ',' {
			return '-'
		}
		return r
	}, name)
}

// profile fetches a CPU profile of each broker, d long, after a wait. It only tells of failures: the
// measured run goes on.
func (s *system) profile(name string, wait, d time.Duration) {
	time.Sleep(wait)
	var all sync.WaitGroup
	for i, b := range s.brokers {
		all.Go(func() {
			if err := b.fetchProfile(fmt.Sprintf("%s-%d.pprof", name, i+1), d); err != nil {
				progress("profile: %v", err)
			}
		})
	}
	all.Wait()
}

func (b *broker) fetchProfile(name string, d time.Duration) error {
	return b.fetch(name, fmt.Sprintf("profile?seconds=%d", max(1, int(d.Seconds()))))
}

// fetch puts one of the runtime's profiles into a file.
func (b *broker) fetch(name, what string) error {
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return err
	}
	resp, err := http.Get(fmt.Sprintf("http://%s/debug/pprof/%s", b.http, what))
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("status %s", resp.Status)
	}
	f, err := os.Create(name)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, resp.Body)
	if closeErr := f.Close(); err == nil {
		err = closeErr
	}
	return err
}
