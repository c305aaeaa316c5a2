package kafkatools

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/loss"
	"github.com/sluicelog/sluice/cmd/sluice/ops/objects"
	"github.com/sluicelog/sluice/cmd/sluice/ops/settings"
	"github.com/sluicelog/sluice/cmd/sluice/ops/topics"
)

// undoAdvice must be called before records of tiered topics are deleted. Its result says how to get them back, on
// standard error, which scripts for Kafka's tools do not parse.
func (c *call) undoAdvice(ctx context.Context, cl *ops.Client, tiered []string, mistake objects.Mistake) (say func(deleted []string)) {
	began := time.Now()
	var window objects.UndoWindow
	if len(tiered) > 0 {
		window = objects.DescribeUndoWindow(ctx, cl, tiered[0])
	}

	return func(deleted []string) {
		if len(deleted) > 0 {
			c.Sayf("to get the uploaded records of %s back, %s", wording.SomeOf(deleted), window.Advice(began, deleted, mistake))
		}
	}
}

// deleteWithAdvice deletes topics, and names the restore of the tiered ones.
func (c *call) deleteWithAdvice(ctx context.Context, cl *ops.Client, names []string) map[string]error {
	look, cancel := ops.Optional(ctx)
	defer cancel()
	details, _ := topics.Describe(look, cl, names, topics.Include{}) // The deletion needs no DescribeConfigs.

	var tiered []string
	for _, d := range details {
		if d.Tiered() {
			tiered = append(tiered, d.Name)
		}
	}

	advise := c.undoAdvice(ctx, cl, tiered, objects.DeletedTopic)
	outcomes := topics.DeleteAll(ctx, cl, names)
	advise(slices.DeleteFunc(tiered, func(name string) bool { return outcomes[name] != nil }))
	return outcomes
}

// alterWithAdvice changes settings, and warns of the records that this deletes.
func (c *call) alterWithAdvice(ctx context.Context, cl *ops.Client, r settings.Resource, changes []kadm.AlterConfig) error {
	look, cancel := ops.Optional(ctx)
	defer cancel()
	report, _ := loss.Of(look, cl, r, changes) // The change does not depend on the check.

	advise := c.undoAdvice(ctx, cl, report.Tiered, objects.DeletedRecords)
	if err := settings.Alter(ctx, cl, r, changes, false); err != nil {
		return err
	}
	for _, what := range report.Lost {
		c.Sayf("warning: this deletes %s", what)
	}
	advise(report.Tiered)
	return nil
}
