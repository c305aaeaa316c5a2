package limits

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/calls/prefixes"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/controller/limit"
)

// Verdict is the outcome of a trial.
type Verdict struct {
	// Rejected has the error of each planned topic that a limit rejects, by name.
	Rejected map[string]error
	Breaches []limit.Breach
}

// Err joins the rejections.
func (v Verdict) Err() (err error) {
	for _, name := range slices.Sorted(maps.Keys(v.Rejected)) {
		err = errors.Join(err, v.Rejected[name])
	}
	return err
}

// triedAtOnce keeps a query within the call's limit. The controller still rejects what exceeds a total only with an earlier part.
const triedAtOnce = 2000

// Try judges the planned topics together, under the planned limits. A cluster that cannot have limits rejects nothing.
func Try(ctx context.Context, c *ops.Client, q prefixes.Query) (Verdict, error) {
	parts := slices.Collect(slices.Chunk(q.Planned, triedAtOnce))
	if len(parts) == 0 && len(q.Limits) > 0 {
		parts = append(parts, nil)
	}

	v := Verdict{Rejected: make(map[string]error)}
	for _, part := range parts {
		report, err := ask(ctx, c, prefixes.Query{Limits: q.Limits, Planned: part})
		if errors.Is(err, ErrUnsupported) && len(q.Limits) == 0 {
			break
		}
		if err != nil {
			return v, err
		}

		v.Breaches = report.Breaches
		for name, reason := range report.Rejected {
			v.Rejected[name] = ops.Explain("topic "+name, kerr.PolicyViolation, reason)
		}
	}
	return v, nil
}

// Together runs the dry runs of an operation on several topics, and fails if the limits would reject any of them.
// Within another trial, it leaves that to the other.
func Together(ctx context.Context, c *ops.Client, dryRuns func(context.Context) error) error {
	noting, trial := prefixes.WithTrial(ctx)
	if err := dryRuns(noting); err != nil || trial == nil {
		return err
	}

	v, err := Try(ctx, c, prefixes.Query{Planned: trial.Planned()})
	return cmp.Or(err, v.Err())
}
