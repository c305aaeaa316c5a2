package topics

import (
	"context"
	"fmt"

	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/clients"
)

// RecentClients returns sentences about the clients of topics that are to be deleted. Escape them for display.
func RecentClients(ctx context.Context, c *ops.Client, losses []Loss) (sentences []string) {
	q := uses.Query{View: uses.ByRecords}
	if len(losses) == 1 {
		q.Topic = losses[0].Name
	}
	ctx, cancel := ops.Optional(ctx)
	defer cancel()
	l, err := clients.List(ctx, c, q)
	if err != nil {
		return []string{fmt.Sprintf("The recent clients are unknown: %v.", err)}
	}

	for _, loss := range losses {
		names := []string{loss.Name}
		for _, view := range loss.Views {
			names = append(names, view.Name)
		}
		if summary := l.Summary(names...); summary != "" {
			sentences = append(sentences, fmt.Sprintf("Recent clients of %s: %s.", loss.Name, summary))
		}
	}
	if len(sentences) == 0 {
		sentences = append(sentences, "No recent client is known.")
	}
	return append(sentences, l.Coverage.Notes()...)
}
