package cli

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
)

// clusterPage is what cluster status shows.
type clusterPage struct {
	ID         string          `json:"id"`
	Controller int32           `json:"controller"` // -1: none is known
	Brokers    []brokerRow     `json:"brokers"`
	Partitions partitionCounts `json:"partitions"`
}

type brokerRow struct {
	ID         int32  `json:"id"`
	Address    string `json:"address"`
	Rack       string `json:"rack"`
	State      string `json:"state"` // up, fenced, unreachable or missing
	Draining   bool   `json:"draining"`
	Controller bool   `json:"controller"`
	Leads      int    `json:"leads"`    // partitions
	Replicas   int    `json:"replicas"` // of partitions, in sync or not
	InSync     int    `json:"in_sync"`
}

// partitionCounts counts partitions; the names are those of kafka-topics.sh.
type partitionCounts struct {
	All             int `json:"all"`
	Internal        int `json:"internal"` // the brokers' own
	Moving          int `json:"moving"`   // replicas are added or removed
	Leaderless      int `json:"leaderless"`
	UnderReplicated int `json:"under_replicated"`
	UnderMinISR     int `json:"under_min_isr"`
	AtMinISR        int `json:"at_min_isr"`
}

func (e *env) clusterStatusCommand() *cobra.Command {
	var form string
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show brokers and the number of offline and under-replicated partitions",
		Long: `The command uses only the Kafka protocol, so it also works with Apache Kafka. Broker states:
  up           responds to requests from this host
  fenced       registered, but the controller does not consider it active
  unreachable  not fenced, but does not respond to requests from this host
  missing      has replicas assigned, but is not in the cluster's broker list`,
		Example: `  sluice cluster status
  sluice cluster status -o wide                   # include in-sync replica counts
  sluice cluster status -o json | jq .partitions`,
		Args:              cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(*cobra.Command, []string) error {
			return e.admin(func(ctx context.Context, c *client) error {
				v, err := viewCluster(ctx, c)
				if err != nil {
					return err
				}
				return show(e, form, listing[clusterPage]{
					single: true,
					name:   func(p clusterPage) string { return p.ID },
					text:   e.clusterPageText,
				}, []clusterPage{v.page()})
			})
		},
	}
	outputFlag(cmd, &form, formTable)
	return cmd
}

func (v *clusterView) page() clusterPage {
	p := clusterPage{ID: v.id, Controller: v.controller, Brokers: []brokerRow{}, Partitions: v.counts()}
	for _, b := range v.brokers {
		row := brokerRow{ID: b.id, Address: b.address, Rack: b.rack, State: b.state, Draining: b.draining,
			Controller: b.id == v.controller}
		row.Replicas = v.keeps(b.id)
		row.Leads = len(v.where(func(p *partitionView) bool { return p.leader == b.id }))
		row.InSync = len(v.where(func(p *partitionView) bool { return slices.Contains(p.inSync, b.id) }))
		p.Brokers = append(p.Brokers, row)
	}
	return p
}

func (v *clusterView) counts() partitionCounts {
	return partitionCounts{
		All:             len(v.partitions),
		Internal:        len(v.where(func(p *partitionView) bool { return p.internal })),
		Moving:          len(v.where((*partitionView).moving)),
		Leaderless:      len(v.where((*partitionView).leaderless)),
		UnderReplicated: len(v.where((*partitionView).underReplicated)),
		UnderMinISR:     len(v.where((*partitionView).underMinISR)),
		AtMinISR:        len(v.where((*partitionView).atMinISR)),
	}
}

func (e *env) clusterPageText(w io.Writer, wide bool, pages []clusterPage) {
	p := pages[0]
	writeTo(w, "cluster %s, controller %s\n\n", p.ID, known(int64(p.Controller)))
	l := listing[brokerRow]{columns: []column[brokerRow]{
		{head: "BROKER", cell: func(b brokerRow) string { return strconv.Itoa(int(b.ID)) }},
		{head: "ADDRESS", cell: func(b brokerRow) string { return orDash(b.Address) }},
		{head: "RACK", cell: func(b brokerRow) string { return orDash(b.Rack) }},
		{head: "STATE", cell: func(b brokerRow) string {
			if b.Draining {
				return b.State + ", drained"
			}
			return b.State
		}},
		{head: "LEADS", cell: func(b brokerRow) string { return strconv.Itoa(b.Leads) }},
		{head: "REPLICAS", cell: func(b brokerRow) string { return strconv.Itoa(b.Replicas) }},
		{head: "IN-SYNC", cell: func(b brokerRow) string { return strconv.Itoa(b.InSync) }, wide: true},
	}}
	l.table(e, w, wide, p.Brokers)
	writeTo(w, "\n%s\n", p.Partitions)
}

// String says how many there are, and of how many something is to be said.
func (n partitionCounts) String() string {
	var parts []string
	for _, c := range []struct {
		n    int
		what string
	}{
		{n.Leaderless, "without a leader"}, {n.UnderMinISR, "below min.insync.replicas"},
		{n.UnderReplicated, "under-replicated"}, {n.Moving, "being reassigned"},
	} {
		if c.n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", c.n, c.what))
		}
	}
	switch {
	case n.All == 0:
		return "no partitions yet"
	case len(parts) == 0:
		return n.number() + ", all replicas in sync"
	}
	return n.number() + ": " + strings.Join(parts, ", ")
}

// number says how many there are, and how many of them nobody made.
func (n partitionCounts) number() string {
	all := count(int64(n.All), "partition")
	if n.Internal > 0 {
		all += fmt.Sprintf(" (%d internal)", n.Internal)
	}
	return all
}

func orDash(s string) string {
	if s == "" {
		return "-"
	}
	return s
}
