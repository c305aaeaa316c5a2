package cli

import (
	"context"
	"io"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/ops/cluster"
)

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
				status, err := cluster.Status(ctx, c.service())
				if err != nil {
					return err
				}
				return show(e, form, listing[cluster.StatusReport]{
					single: true,
					name:   func(p cluster.StatusReport) string { return p.ID },
					text:   e.clusterPageText,
				}, []cluster.StatusReport{status})
			})
		},
	}
	outputFlag(cmd, &form, formTable)
	return cmd
}

func (e *env) clusterPageText(w io.Writer, wide bool, pages []cluster.StatusReport) {
	p := pages[0]
	writeTo(w, "cluster %s, controller %s\n\n", p.ID, known(int64(p.Controller)))
	l := listing[cluster.BrokerStatus]{columns: []column[cluster.BrokerStatus]{
		{head: "BROKER", cell: func(b cluster.BrokerStatus) string { return strconv.Itoa(int(b.ID)) }},
		{head: "ADDRESS", cell: func(b cluster.BrokerStatus) string { return orDash(b.Address) }},
		{head: "RACK", cell: func(b cluster.BrokerStatus) string { return orDash(b.Rack) }},
		{head: "STATE", cell: func(b cluster.BrokerStatus) string {
			if drain := b.DrainState(); drain != "" {
				return b.State + ", " + drain
			}
			return b.State
		}},
		{head: "LEADS", cell: func(b cluster.BrokerStatus) string { return strconv.Itoa(b.Leads) }},
		{head: "REPLICAS", cell: func(b cluster.BrokerStatus) string { return strconv.Itoa(b.Replicas) }},
		{head: "IN-SYNC", cell: func(b cluster.BrokerStatus) string { return strconv.Itoa(b.InSync) }, wide: true},
	}}
	l.table(e, w, wide, p.Brokers)
	e.writeControllers(w, p.Controllers)
	writeTo(w, "\n%s\n", p.Partitions)
	for _, rebuild := range p.Rebuilds {
		writeTo(w, "in progress: %s\n", rebuild.String())
	}
	writeMoves(w, p.Reassignments, manyMoves)
	writeNotes(w, p.Notes)
}

func (e *env) writeControllers(w io.Writer, all []cluster.ControllerStatus) {
	if len(all) == 0 {
		return
	}
	var rows [][]string
	for _, c := range all {
		if c.Active {
			c.State += ", active"
		}
		rows = append(rows, []string{strconv.Itoa(int(c.ID)), orDash(c.Address), orDash(c.Rack), c.State})
	}
	writeTo(w, "\n")
	writeTable(w, []string{"CONTROLLER", "ADDRESS", "RACK", "STATE"}, rows, e.colorful(e.stdout))
}

func writeNotes(w io.Writer, notes []string) {
	for _, note := range notes {
		writeTo(w, "note: %s\n", note)
	}
}

func orDash(s string) string {
	if s == "" {
		return "-"
	}
	return s
}
