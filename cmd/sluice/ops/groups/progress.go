package groups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groupadmin"
	"github.com/sluicelog/sluice/cmd/sluice/ops/roundtrip"
)

// Progress says how fast a group advances, and why it lags.
type Progress struct {
	Cause
	// Consumed and Produced are the mean offsets per second of the last SampledMs.
	Consumed     float64 `json:"consumed_per_second"`
	Produced     float64 `json:"produced_per_second"`
	SampledMs    int64   `json:"sampled_ms"`
	LastCommitMs int64   `json:"last_commit_ms,omitempty"`
	// OffsetsExpireMs is when the first offset of a group without members expires.
	OffsetsExpireMs int64                   `json:"offsets_expire_ms,omitempty"`
	Silent          []activity.SilentMember `json:"silent_members,omitempty"`
	// The series have a rate for each slot of the report.
	ConsumedSeries []float32 `json:"-"`
	ProducedSeries []float32 `json:"-"`
}

// Cause is the reason for a group's lag. It is zero for a group that keeps up.
type Cause struct {
	// Kind is stopped, blocked, rebalancing, records_deleted, no_commit, slow, catching_up or measuring.
	Kind string `json:"cause,omitempty"`
	Text string `json:"explanation,omitempty"`
}

// Title returns the kind as a sentence, or "".
func (c Cause) Title() string {
	if c.Kind == "" {
		return ""
	}
	return strings.ToUpper(c.Kind[:1]) + strings.ReplaceAll(c.Kind[1:], "_", " ") + "."
}

// Label returns the kind for a cell of a table.
func (c Cause) Label() string { return cmp.Or(strings.TrimSuffix(c.Title(), "."), "Keeping up") }

// Explain sets Progress and Rebalances from the brokers' report.
func (g *Detail) Explain(report *activity.Report, now time.Time) {
	g.Rebalances = report.Rebalances[g.Name]
	p := paceOf(g, report)
	d := deadlinesOf(report, g.Name)
	g.Problems = append(g.Problems, stuckProblems(d.Losses)...)
	p.churn, p.silence = constantRebalancing(g, now), silenceCause(g, d.Silent)
	g.Progress = &Progress{
		Cause: lagCause(g, &p), Consumed: p.meanConsumed, Produced: p.meanProduced, SampledMs: int64(p.samples) * activity.Interval.Milliseconds(),
		LastCommitMs: report.LastCommit(g.Name), ConsumedSeries: p.consumed, ProducedSeries: p.produced,
		OffsetsExpireMs: d.OffsetsExpireMs, Silent: d.Silent,
	}
}

// Diagnose is Describe with Detail.Progress. Apache Kafka reports none.
func Diagnose(ctx context.Context, c *ops.Client, names []string, now time.Time) ([]Detail, error) {
	// At a distance, the query for a single group overlaps with the other requests.
	var early *activity.Report
	details, err := describe(ctx, c, names, now, func(groups []Detail) {
		if len(groups) == 1 && roundtrip.Far(ctx) {
			early, _ = groups[0].askProgress(ctx, c)
		}
	})
	if early != nil {
		details[0].Explain(early, now)
		return details, err
	}

	var timedOut atomic.Bool // Each further group could wait as long.
	roundtrip.Each(ctx, details, func(ctx context.Context, d *Detail) {
		if timedOut.Load() {
			return
		}
		if report, failure := d.askProgress(ctx, c); failure == nil {
			d.Explain(report, now)
		} else if errors.Is(failure, context.DeadlineExceeded) {
			timedOut.Store(true)
		}
	})
	return details, err
}

func (g *Detail) askProgress(ctx context.Context, c *ops.Client) (*activity.Report, error) {
	ctx, cancel := ops.Optional(ctx)
	defer cancel()
	return queryProgress(ctx, c, g.Coordinator, g)
}

func queryProgress(ctx context.Context, c *ops.Client, coordinator int32, g *Detail) (*activity.Report, error) {
	q := calls.ProgressQuery{Group: g.Name}
	if g.Type == string(groupadmin.Share) {
		q.Topics = g.Topics()
	}
	report, err := calls.Progress.Send(ctx, c.Broker(int(coordinator)), q)
	if err != nil {
		return nil, err
	}
	return &report, nil
}

// Rate formats offsets per second.
func Rate(perSecond float64) string {
	if perSecond < 10 {
		return fmt.Sprintf("%.2g/s", perSecond)
	}
	return fmt.Sprintf("%.0f/s", perSecond)
}

func seconds(n float64) string { return wording.ExactMillis(int64(n) * 1000) }
