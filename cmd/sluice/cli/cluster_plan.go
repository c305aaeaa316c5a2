package cli

import (
	"fmt"
	"io"
	"slices"
	"strconv"

	"github.com/sluicelog/sluice/cmd/sluice/ops/cluster"
	"github.com/sluicelog/sluice/cmd/sluice/ops/reassign"
	"github.com/sluicelog/sluice/controller/placement"
)

// planPage is what is to be done next to spread a cluster's data, and why no more.
type planPage struct {
	Moves   []moveRow   `json:"moves"`
	Leaders []leaderRow `json:"leaders"`
	// Held says why nothing else moves.
	Held  []string    `json:"held"`
	Loads []spreadRow `json:"loads"`
	// Traffic is absent if the cluster does not report it.
	Traffic []trafficRow `json:"traffic,omitempty"`
	// Notes says what the figures omit.
	Notes []string `json:"notes,omitempty"`
}

// trafficRow is a broker's traffic, now and when all moves are done.
type trafficRow struct {
	Broker int32       `json:"broker"`
	Now    brokerRates `json:"now"`
	Then   brokerRates `json:"then"`
}

type brokerRates struct {
	Served  int64 `json:"served_bytes_per_second"`  // as a leader, to producers and consumers
	Written int64 `json:"written_bytes_per_second"` // by all its replicas
}

// leaderRow is a partition whose preferred leader is to lead again.
type leaderRow struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	From      int32  `json:"from"`
	To        int32  `json:"to"`
}

func (l leaderRow) id() tp { return tp{l.Topic, l.Partition} }

// spreadRow is how evenly brokers are loaded, now and when all moves are done.
type spreadRow struct {
	Measure string `json:"measure"` // replicas, bytes or leaders
	Now     spread `json:"now"`
	Then    spread `json:"then"`
}

type spread struct {
	Least float64 `json:"least"`
	Mean  float64 `json:"mean"`
	Most  float64 `json:"most"`
	Even  bool    `json:"even"` // within tolerance
}

// plan asks the balancer what it would do: the same that Sluice's controller runs by itself, but without waiting for
// saturated disks.
func (v *clusterView) plan(sizes reassign.Sizes, rates reassign.Rates) planPage {
	p := pageOf(reassign.Rebalance(v.View, sizes, rates), sizes)
	p.Leaders = slices.DeleteFunc(v.toPreferred(), func(l leaderRow) bool {
		return slices.ContainsFunc(p.Moves, func(m moveRow) bool { return l.id() == tp{m.Topic, m.Partition} })
	})
	if omitted := v.PlanOmission(); omitted != "" {
		p.Notes = append(p.Notes, omitted)
	}
	return p
}

func pageOf(next reassign.Plan, sizes reassign.Sizes) planPage {
	p := planPage{Moves: next.Moves, Leaders: []leaderRow{}, Held: next.Held}
	for i, now := range next.Before {
		then := next.After[i]
		if now.Measure == placement.Bytes && len(sizes) == 0 {
			continue
		}
		p.Loads = append(p.Loads, spreadRow{
			now.Measure.String(), spread{now.Least, now.Mean, now.Most, now.Within},
			spread{then.Least, then.Mean, then.Most, then.Within},
		})
	}

	for _, t := range next.Traffic {
		p.Traffic = append(p.Traffic, trafficRow{
			Broker: int32(t.Broker),
			Now:    brokerRates{Served: int64(t.Served), Written: int64(t.Written)},
			Then:   brokerRates{Served: int64(t.ServedAfter), Written: int64(t.WrittenAfter)},
		})
	}
	return p
}

// toPreferred finds the partitions that are led by another than their preferred leader, though that could.
func (v *clusterView) toPreferred() []leaderRow {
	out := []leaderRow{}
	for i := range v.Partitions {
		p := &v.Partitions[i]
		to := p.Replicas[0]
		if p.Leaderless() || p.Moving() || p.Leader == to || !slices.Contains(p.InSync, to) {
			continue
		}
		if slices.ContainsFunc(v.Brokers, func(b cluster.Broker) bool {
			return b.ID == to && b.State == cluster.Up && !b.Draining && b.Disk().Free >= 0
		}) {
			out = append(out, leaderRow{p.Topic, p.Number, p.Leader, to})
		}
	}
	return out
}

var planListing = listing[planPage]{
	single: true,
	names: func(p planPage) []string {
		var names []string
		for _, m := range p.Moves {
			names = append(names, m.Name().String())
		}
		return names
	},
	text: planText,
}

func planText(w io.Writer, _ bool, pages []planPage) {
	p := pages[0]
	if len(p.Moves) > 0 {
		writeTo(w, "would reassign %s\n", count(int64(len(p.Moves)), "partition"))
	}
	for _, m := range p.Moves {
		writeTo(w, "  %s\n", m)
	}
	if len(p.Leaders) > 0 {
		writeTo(w, "would elect the preferred leader for %s\n", count(int64(len(p.Leaders)), "partition"))
	}
	for _, l := range p.Leaders {
		writeTo(w, "  %s: %d -> %d\n", l.id(), l.From, l.To)
	}
	if len(p.Held) > 0 && len(p.Moves)+len(p.Leaders) > 0 {
		fmt.Fprintln(w, "no further reassignments:")
	} else if len(p.Held) > 0 {
		fmt.Fprintln(w, "no reassignments:")
	}
	for _, h := range p.Held {
		writeTo(w, "  %s\n", h)
	}
	var rows [][]string
	for _, s := range p.Loads {
		rows = append(rows, []string{s.Measure, s.amount(s.Now), s.amount(s.Then)})
	}
	if len(rows) > 0 {
		fmt.Fprintln(w)
		writeTable(w, []string{"PER BROKER", "NOW", "THEN"}, rows, false)
	}
	trafficText(w, p.Traffic)
	for _, note := range p.Notes {
		writeTo(w, "note: %s\n", note)
	}
}

// trafficText prints nothing for a cluster that is nearly idle.
func trafficText(w io.Writer, all []trafficRow) {
	if !slices.ContainsFunc(all, func(t trafficRow) bool { return t.Now.Served >= 1000 }) {
		return
	}

	rate := func(n int64) string { return bytesText(n) + "/s" }
	var rows [][]string
	for _, t := range all {
		rows = append(rows, []string{
			strconv.Itoa(int(t.Broker)), rate(t.Now.Served), rate(t.Then.Served), rate(t.Now.Written), rate(t.Then.Written),
		})
	}

	fmt.Fprintln(w)
	writeTable(w, []string{"BROKER", "SERVES NOW", "THEN", "WRITES NOW", "THEN"}, rows, false)
}

// amount gives the least and the most that a broker has.
func (s spreadRow) amount(x spread) string {
	text := func(n float64) string {
		if s.Measure == placement.Bytes.String() {
			return bytesText(int64(n))
		}
		return strconv.Itoa(int(n))
	}
	if x.Least == x.Most {
		return text(x.Least)
	}
	return text(x.Least) + " to " + text(x.Most)
}
