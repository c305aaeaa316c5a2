package cli

import (
	"fmt"
	"io"
	"slices"
	"strconv"

	"github.com/sluicelog/sluice/cmd/sluice/internal/service/cluster"
	"github.com/sluicelog/sluice/controller/placement"
	"github.com/sluicelog/sluice/kafkaproto"
)

// planPage is what is to be done next to spread a cluster's data, and why no more.
type planPage struct {
	Moves   []moveRow   `json:"moves"`
	Leaders []leaderRow `json:"leaders"`
	// Held says why nothing else moves.
	Held  []string    `json:"held"`
	Loads []spreadRow `json:"loads"`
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

// placement is the cluster as the balancer sees it. How long a broker has been away is not known here, so
// that none counts as lost.
func (v *clusterView) placement(sizes map[tp]int64, draining []int32) placement.Cluster {
	var out placement.Cluster
	for _, b := range v.Brokers {
		out.Brokers = append(out.Brokers, placement.Broker{
			ID: kafkaproto.NodeID(b.ID), Rack: b.Rack, Fenced: b.State != cluster.Up,
			Draining: b.Draining || slices.Contains(draining, b.ID), Cordoned: b.Cordoned,
		})
	}
	for i := range v.Partitions {
		p := &v.Partitions[i]
		leader := p.Leader
		if p.Leaderless() {
			leader = -1
		}
		out.Partitions = append(out.Partitions, placement.Partition{
			ID:    kafkaproto.PartitionID{Topic: p.TopicID, Partition: p.Number},
			Topic: p.Topic, Replicas: nodes(p.Target()), Moving: p.Moving(), Bytes: sizes[tp{p.Topic, p.Number}],
			Leader: kafkaproto.NodeID(leader), InSync: nodes(p.InSync),
		})
	}
	return out
}

func nodes(list []int32) []kafkaproto.NodeID {
	out := make([]kafkaproto.NodeID, len(list))
	for i, id := range list {
		out[i] = kafkaproto.NodeID(id)
	}
	return out
}

func numbers(list []kafkaproto.NodeID) []int32 {
	out := make([]int32, len(list))
	for i, id := range list {
		out[i] = int32(id)
	}
	return out
}

// plan asks the balancer what it would do: the same that Sluice's controller runs by itself.
func (v *clusterView) plan(sizes map[tp]int64, draining []int32) planPage {
	next := placement.Next(v.placement(sizes, draining), placement.DefaultLimits())
	p := planPage{Moves: []moveRow{}, Leaders: v.toPreferred(draining), Held: []string{}}
	for _, m := range next.Moves {
		row := moveRow{
			Topic: m.Topic, Partition: m.Partition.Partition, From: numbers(m.From), To: numbers(m.To),
			CopyBytes: m.Copy, Why: m.Reason(),
		}
		if _, ok := sizes[row.id()]; !ok && len(row.added()) > 0 {
			row.CopyBytes = -1
		}
		p.Moves = append(p.Moves, row)
		p.Leaders = slices.DeleteFunc(p.Leaders, func(l leaderRow) bool { return l.id() == row.id() })
	}
	for _, h := range next.Held {
		text := h.String()
		if h.Why == placement.WhyAway {
			text = fmt.Sprintf("waiting for broker %d, which is down and hosts %s; "+
				"if it has failed permanently, run \"sluice cluster drain %d\" to re-replicate its partitions", h.Broker, count(int64(h.Partitions), "replica"), h.Broker)
		}
		p.Held = append(p.Held, text)
	}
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
	return p
}

// toPreferred finds the partitions that are led by another than their preferred leader, though that could.
func (v *clusterView) toPreferred(draining []int32) []leaderRow {
	out := []leaderRow{}
	for i := range v.Partitions {
		p := &v.Partitions[i]
		to := p.Replicas[0]
		if p.Leaderless() || p.Moving() || p.Leader == to || !slices.Contains(p.InSync, to) ||
			slices.Contains(draining, to) {
			continue
		}
		if slices.ContainsFunc(v.Brokers, func(b cluster.Broker) bool { return b.ID == to && b.State == cluster.Up && !b.Draining }) {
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
			names = append(names, m.id().String())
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
