package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// healthPage is what cluster health says.
type healthPage struct {
	Healthy  bool      `json:"healthy"`
	Degraded []symptom `json:"degraded"`
	Works    []string  `json:"works"`
	Todo     []string  `json:"todo"`

	brokers    int
	partitions partitionCounts
}

// symptom is one thing that is not as it should be.
type symptom struct {
	// Kind is broker_fenced, broker_unreachable, broker_missing, disk_full, replica_unusable, leaderless,
	// under_min_isr, under_replicated, retention_blocked or retention_unknown.
	Kind string `json:"kind"`
	Text string `json:"text"`
	// Brokers are those to look at: the one that is away, or those whose replicas are not in sync.
	Brokers    []int32  `json:"brokers"`
	Partitions []string `json:"partitions"`
	// Group is the group that blocks acked retention.
	Group string `json:"group,omitempty"`
}

func (e *env) clusterHealthCommand() *cobra.Command {
	var form string
	cmd := &cobra.Command{
		Use:   "health",
		Short: "Report cluster problems, their impact and recommended actions",
		Long: `Exit codes: 0 healthy, 1 degraded, 6 no broker is reachable. With -q the report is not printed.
The command uses only the Kafka protocol, so it also works with Apache Kafka.`,
		Example: `  sluice cluster health
  sluice cluster health -q || echo degraded
  sluice cluster health -o json | jq -r '.degraded[].text'`,
		Args:              cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(*cobra.Command, []string) error {
			return e.admin(func(ctx context.Context, c *client) error {
				v, err := settledView(ctx, c)
				if err != nil {
					return err
				}
				p := v.health()
				p.checkRetention(ctx, c, v.ackedGroups)
				if e.quiet && form == formTable {
					form = ""
				}
				if err := show(e, form, healthListing, []healthPage{p}); err != nil || p.Healthy {
					return err
				}
				return errDegraded
			})
		},
	}
	outputFlag(cmd, &form, formTable)
	return cmd
}

// settledView looks again for a moment when brokers or leaders are being lost: what comes out of it is what
// somebody wants to know. Each look is by another broker, since one that is cut off sees nobody; the best counts.
func settledView(ctx context.Context, c *client) (*clusterView, error) {
	moment, cancel := context.WithTimeout(ctx, answerBound)
	defer cancel()
	best, err := viewCluster(ctx, c)
	if err != nil || best.trouble() == 0 {
		return best, err
	}
	all, err := c.brokers(ctx)
	for round := 0; err == nil && best.trouble() > 0 && pause(moment, firstLook); round++ {
		v, err := viewFrom(moment, c, all[round%len(all)])
		if err == nil && v.trouble() <= best.trouble() {
			best = v
		}
	}
	return best, err
}

// trouble counts what may be better in a moment: partitions without a leader or enough replicas in sync, and brokers
// that were up just now.
func (v *clusterView) trouble() int {
	// A new leader counts a replica once it has heard of it.
	n := len(v.where(func(p *partitionView) bool { return p.leaderless() || p.underMinISR() }))
	for _, b := range v.brokers {
		if b.state == brokerSilent {
			n++
		}
	}
	return n
}

// errDegraded is an exit code alone: the page has said it.
var errDegraded = &exitError{exitFailed, errors.New("")}

var healthListing = listing[healthPage]{
	single: true,
	name: func(p healthPage) string {
		if p.Healthy {
			return "healthy"
		}
		return "degraded"
	},
	text: healthText,
}

// health judges. Partitions are counted once, under the worst that is true of them.
func (v *clusterView) health() healthPage {
	p := healthPage{
		Degraded: []symptom{}, Works: []string{}, Todo: []string{}, brokers: len(v.brokers), partitions: v.counts(),
	}
	for _, b := range v.brokers {
		if b.state != brokerUp {
			p.Degraded = append(p.Degraded, v.brokerSymptom(b))
		} else if b.disk.full() {
			p.Degraded = append(p.Degraded, b.diskSymptom())
		}
		if s, ok := v.unusableSymptom(b); ok {
			p.Degraded = append(p.Degraded, s)
		}
	}
	dead := v.where((*partitionView).leaderless)
	readOnly := v.where(func(p *partitionView) bool { return !p.leaderless() && p.underMinISR() })
	thin := v.where(func(p *partitionView) bool {
		return !p.leaderless() && !p.underMinISR() && p.underReplicated()
	})
	p.add("leaderless", dead, "offline (no reachable leader)")
	p.add("under_min_isr", readOnly, "below min.insync.replicas (acks=all writes fail)")
	p.add("under_replicated", thin, "under-replicated")
	p.Healthy = len(p.Degraded) == 0
	p.Works = v.works(len(dead), len(readOnly)+len(v.refused()))
	if !p.Healthy {
		p.Todo = v.advice(dead, append(readOnly, thin...))
	}
	return p
}

func (p *healthPage) add(kind string, ps []*partitionView, what string) {
	if len(ps) == 0 {
		return
	}
	s := symptom{Kind: kind, Brokers: []int32{}, Partitions: []string{}}
	for _, part := range ps {
		s.Partitions = append(s.Partitions, part.String())
		for _, id := range part.replicas {
			if !slices.Contains(part.inSync, id) && !slices.Contains(s.Brokers, id) {
				s.Brokers = append(s.Brokers, id)
			}
		}
	}
	slices.Sort(s.Brokers)
	s.Text = fmt.Sprintf("%s %s: %s", count(int64(len(ps)), "partition"), what, someOf(s.Partitions))
	p.Degraded = append(p.Degraded, s)
}

// someOf names the first few.
func someOf(names []string) string {
	const few = 5
	if len(names) <= few {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:few], ", "), len(names)-few)
}

func (v *clusterView) brokerSymptom(b brokerView) symptom {
	s := symptom{Kind: "broker_" + b.state, Brokers: []int32{b.id}, Partitions: []string{}}
	on := count(int64(v.keeps(b.id)), "partition")
	switch b.state {
	case brokerSilent:
		s.Text = fmt.Sprintf("broker %d is unreachable at %s: %s", b.id, b.address, b.why)
	case brokerFenced:
		if b.why == "" {
			s.Text = fmt.Sprintf("broker %d is running but fenced by the controller; it has replicas of %s", b.id, on)
			break
		}
		fallthrough
	default:
		s.Text = fmt.Sprintf("broker %d is down; it has replicas of %s", b.id, on)
	}
	return s
}

// works says what clients can do.
func (v *clusterView) works(dead, readOnly int) []string {
	all := len(v.partitions)
	led := all - dead
	switch {
	case all == 0:
		return []string{"there are no partitions yet"}
	case led == 0:
		return []string{"nothing: no partition has a reachable leader"}
	case led == all && readOnly == 0:
		return []string{fmt.Sprintf("all %s can be read and written", count(int64(all), "partition"))}
	}
	return []string{fmt.Sprintf("%d of %s can be read, %d written", led, count(int64(all), "partition"), led-readOnly)}
}

// advice says what to do; behind are the partitions that have a leader and lack replicas.
func (v *clusterView) advice(dead, behind []*partitionView) []string {
	var out []string
	var down []int32
	for _, b := range v.brokers {
		switch {
		case b.state == brokerUp && b.disk.full():
			out = append(out, fmt.Sprintf("free disk space on broker %d, for example by deleting topics or lowering "+
				"retention.bytes; writes resume automatically", b.id))
		case b.state == brokerUp:
		case b.state == brokerFenced && b.why == "":
			out = append(out, fmt.Sprintf("check the log of broker %d and its network connection to the other brokers", b.id))
		case b.state == brokerSilent:
			out = append(out, fmt.Sprintf("check that broker %d is running and that %s is reachable from this host", b.id, b.address))
		default:
			down = append(down, b.id)
		}
	}
	if len(down) == 1 {
		out = append(out, fmt.Sprintf("restart broker %d with its data directory; it catches up automatically", down[0]))
	} else if len(down) > 1 {
		out = append(out, fmt.Sprintf("restart brokers %s with their data directories; they catch up automatically",
			ids(down)))
	}
	out = append(out, v.repairs()...)
	if len(out) == 0 {
		what := "the replicas have caught up"
		if len(dead) > 0 {
			what = "the partitions have leaders"
		}
		out = append(out, fmt.Sprintf("all brokers are reachable: wait until %s; "+
			"if that takes more than a few seconds, check the broker logs", what))
	}
	// Kafka loses writes below min.insync.replicas, a group of raft below its majority.
	last := slices.DeleteFunc(behind, func(p *partitionView) bool {
		return v.lost(p) || len(p.inSync) > p.least() && len(p.inSync) > len(p.wanted())/2+1
	})
	if len(last) > 0 {
		out = append(out, fmt.Sprintf("do not stop another broker until then: %s cannot tolerate another replica failure",
			count(int64(len(last)), "partition")))
	}
	return out
}

func healthText(w io.Writer, _ bool, pages []healthPage) {
	p := pages[0]
	if p.Healthy {
		writeTo(w, "healthy: %s up, %s\n", count(int64(p.brokers), "broker"), p.partitions)
		return
	}
	var texts []string
	for _, s := range p.Degraded {
		texts = append(texts, s.Text)
	}
	for _, section := range []struct {
		title string
		lines []string
	}{{"degraded", texts}, {"still works", p.Works}, {"to do", p.Todo}} {
		writeTo(w, "%s\n", section.title)
		for _, line := range section.lines {
			writeTo(w, "  %s\n", line)
		}
	}
}
