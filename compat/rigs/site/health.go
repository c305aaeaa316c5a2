package site

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
)

// Finding is an error or a warning of sluice cluster health.
type Finding struct {
	Kind, Text, Remedy, Group string
	Topics, Partitions        []string
}

// Health returns the errors and then the warnings. A cluster that cannot be reached has one of the kind "unreachable".
func (s *Site) Health() []Finding {
	var report struct{ Degraded, Warnings []Finding }
	r := s.Try("cluster health -o json --timeout=10s")
	if json.Unmarshal([]byte(r.Stdout), &report) != nil {
		return []Finding{{Kind: "unreachable", Text: r.Stderr}}
	}
	if (r.Status == 0) != (len(report.Degraded) == 0) {
		s.T.Errorf("cluster health exits with %d for %+v", r.Status, report)
	}
	return append(report.Degraded, report.Warnings...)
}

// clientKinds describe what the command can reach, so no broker lists them.
var clientKinds = []string{"broker_unreachable", "broker_missing"}

// Problem waits until health lists a kind of problem, and so do /readyz and the metric if the brokers serve them. The test
// then follows the remedy, and calls the result, which waits until all three have dropped it.
func (s *Site) Problem(kind string) (cleared func()) {
	s.T.Helper()
	await := func(want bool) {
		s.T.Helper()
		s.Eventually(func() error {
			all := s.Health()
			listed := slices.ContainsFunc(all, func(f Finding) bool { return f.Kind == kind })
			if listed != want || !want && len(all) == 1 && all[0].Kind == "unreachable" {
				return fmt.Errorf("health lists %s: %t, want %t: %+v", kind, listed, want, all)
			}
			if slices.Contains(clientKinds, kind) || slices.ContainsFunc(s.Brokers, func(b *cluster.Broker) bool { return b.HTTP() == "" }) {
				return nil
			}
			for path, text := range map[string]string{"/readyz?verbose": "[!] " + kind + " (", "/metrics": `sluice_problems{kind="` + kind + `"`} {
				if strings.Contains(s.GetAll(path), text) != want {
					return fmt.Errorf("%s disagrees with health about %s: %+v", path, kind, all)
				}
			}
			return nil
		})
	}
	await(true)
	return func() {
		s.T.Helper()
		if !s.T.Failed() {
			await(false)
		}
	}
}

// isRisk reports whether a finding describes how a cluster is set up, and so lasts while everything works.
func isRisk(f Finding) bool {
	return slices.Contains([]string{
		"no_fault_tolerance", "quorum_in_one_rack", "no_backup", "no_author", "disk_filling", "wal_volume_shared",
	}, f.Kind)
}

// NoProblems waits until health lists nothing but risks.
func (s *Site) NoProblems() {
	s.T.Helper()
	s.Eventually(func() error {
		if all := slices.DeleteFunc(s.Health(), isRisk); len(all) > 0 {
			return fmt.Errorf("everything works, but health lists %+v", all)
		}
		return nil
	})
}

// UnexplainedAfter is how long a client may make no progress while health lists no problem.
const UnexplainedAfter = 20 * time.Second

// AwaitProgress is Eventually for a client's work. It also fails if progress, a counter, stands still for UnexplainedAfter
// while health lists no problem.
func (s *Site) AwaitProgress(try func() (progress int64, err error)) {
	s.T.Helper()
	var last int64
	explained, asked := time.Now(), time.Now()
	s.Eventually(func() error {
		progress, err := try()
		if progress != last {
			last, explained, asked = progress, time.Now(), time.Now()
		}
		if err == nil || time.Since(asked) < 2*time.Second {
			return err
		}
		began := time.Now()
		if len(slices.DeleteFunc(s.Health(), isRisk)) > 0 {
			explained = time.Now()
		} else if began.Sub(explained) > UnexplainedAfter {
			s.T.Fatalf("no progress for %v, and health lists no problem: %v", UnexplainedAfter, err)
		}
		asked = time.Now()
		return err
	})
}

// Explains fails unless health lists an error about a topic within UnexplainedAfter of a stall that began at a time. It returns
// early if the stall ends.
func (s *Site) Explains(since time.Time, stalled func() bool, topics ...string) {
	s.T.Helper()
	names := func(f Finding, topic string) bool {
		return !isRisk(f) && (f.Kind == "unreachable" || f.Kind == "disk_full" || strings.HasPrefix(f.Kind, "broker_") ||
			slices.ContainsFunc(slices.Concat(f.Topics, f.Partitions), func(name string) bool { return strings.HasPrefix(name+"/", topic+"/") }))
	}
	s.Poll(fmt.Sprint("a problem of each of ", topics), func() bool {
		late, all := time.Since(since) > UnexplainedAfter, s.Health()
		topics = slices.DeleteFunc(topics, func(topic string) bool {
			return slices.ContainsFunc(all, func(f Finding) bool { return names(f, topic) })
		})
		done := len(topics) == 0 || !stalled()
		if late && !done {
			s.T.Fatalf("%s has made no progress for %v, but health lists %+v", topics, UnexplainedAfter, all)
		}
		return done
	})
}
