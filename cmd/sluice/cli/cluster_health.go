package cli

import (
	"context"
	"errors"
	"io"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/ops/cluster"
)

func (e *env) clusterHealthCommand() *cobra.Command {
	var form string
	cmd := &cobra.Command{
		Use:   "health",
		Short: "Report cluster problems, their impact and recommended actions",
		Long: `Exit codes: 0 healthy, 1 degraded, 6 no broker is reachable. With -q the report is not printed.
Warnings name risks, such as topics that tolerate no broker failure or have no backup; they do not change the exit code.
Nor do the lines that begin with "open", which name the listeners that take anonymous or unencrypted clients.
The command uses only the Kafka protocol, so it also works with Apache Kafka.`,
		Example: `  sluice cluster health
  sluice cluster health -q || echo degraded
  sluice cluster health -o json | jq -r '.degraded[].text'`,
		Args:              cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(*cobra.Command, []string) error {
			return e.admin(func(ctx context.Context, c *client) error {
				p, err := cluster.Health(ctx, c.service())
				if err != nil {
					return err
				}
				if e.quiet && form == formTable {
					form = ""
				}
				if err := show(e, form, healthListing, []cluster.HealthReport{p}); err != nil || p.Healthy {
					return err
				}
				return errDegraded
			})
		},
	}
	outputFlag(cmd, &form, formTable)
	return cmd
}

// errDegraded is an exit code alone: the page has said it.
var errDegraded = &exitError{exitFailed, errors.New("")}

var healthListing = listing[cluster.HealthReport]{
	single: true,
	name: func(p cluster.HealthReport) string {
		if p.Healthy {
			return "healthy"
		}
		return "degraded"
	},
	text: healthText,
}

func healthText(w io.Writer, _ bool, pages []cluster.HealthReport) {
	p := pages[0]
	if p.Healthy {
		writeTo(w, "healthy: %s\n", p.Summary)
	} else {
		degradedText(w, p)
	}
	for _, s := range p.Warnings {
		writeTo(w, "warning: %s\n", s.Text)
	}
	for _, l := range p.Open {
		writeTo(w, "open: listener %s (%s) needs %s; latest clients: %s\n", l.Name, l.Place(), l.Lacks(), l.Latest())
	}
	writeNotes(w, p.Notes)
}

func degradedText(w io.Writer, p cluster.HealthReport) {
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
