package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groups"
	"github.com/sluicelog/sluice/kafkaproto/units"
)

func (e *env) groupDescribeCommand() *cobra.Command {
	var form string
	cmd := &cobra.Command{
		Use:   "describe GROUP...",
		Short: "Show a group's members, offsets and lag, why it lags, and its last rebalances",
		Long: `Time lag is the age of the record at the group's committed offset. For a share group, the committed offset is
that of the first unfinished record, and the lag excludes later records that are already acknowledged.`,
		Example: `  sluice group describe billing
  sluice group describe billing -o wide          # include the members and more rebalances
  sluice group describe billing -o json | jq .lag`,
		Args:              e.minArgs(1, "a group id"),
		ValidArgsFunction: e.completeGroups,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(_ *cobra.Command, args []string) error {
			return e.admin(func(_ context.Context, c *client) error {
				pages, names, err := forNames(e, args, func(ctx context.Context, some []string) ([]groups.Detail, error) { return e.groupPages(ctx, c, some) })
				if len(names) == 0 {
					return err
				}
				return errors.Join(show(e, form, listing[groups.Detail]{
					name:   func(p groups.Detail) string { return p.Name },
					single: len(args) == 1,
					text:   e.groupPageText,
				}, pages), err)
			})
		},
	}
	outputFlag(cmd, &form, formTable)
	return cmd
}

func (e *env) groupPages(ctx context.Context, c *client, names []string) ([]groups.Detail, error) {
	pages, err := groups.Diagnose(ctx, c.service(), names, e.now())
	for _, page := range pages {
		if uneven := page.UnevenAssignment(); uneven != "" {
			e.say("note: group %s: %s", page.Name, uneven)
		}
		for _, r := range page.Partitions {
			if r.Denied {
				e.say("the lag of %s/%d is unknown: you may not describe the topic", r.Topic, r.Partition)
			} else if r.End < 0 {
				e.say("the lag of %s/%d is unknown: the partition is unavailable", r.Topic, r.Partition)
			}
		}
	}
	return pages, err
}

// blockerText names the open transactions that stop read_committed consumers.
func (e *env) blockerText(w io.Writer, rows []groups.Lag) {
	for _, r := range rows {
		b := r.BlockedBy
		if b == nil {
			continue
		}
		writeTo(w, "%s/%d: read_committed consumers stop at offset %d", r.Topic, r.Partition, b.Offset)
		switch {
		case b.TransactionalID != "":
			writeTo(w, " until transaction %q ends (%s, open for %s)\n", b.TransactionalID, b.State, cmp.Or(e.since(b.StartedMs), "0s"))
		case b.ProducerID != nil:
			writeTo(w, " until the transaction of producer %d ends\n", *b.ProducerID)
		default:
			writeTo(w, " until an open transaction ends\n")
		}
	}
}

func (e *env) progressText(w io.Writer, g *groups.Detail) {
	p := g.Progress
	if p == nil {
		return
	}
	if p.SampledMs > 0 {
		writeTo(w, "rates: consumed %s, produced %s, over %s\n", groups.Rate(p.Consumed), groups.Rate(p.Produced), lagText(&p.SampledMs))
	}
	if p.LastCommitMs > 0 {
		writeTo(w, "last commit: %s ago\n", cmp.Or(e.since(p.LastCommitMs), "0s"))
	}
	if p.OffsetsExpireMs > 0 {
		writeTo(w, "offsets expire: from %s, unless the group resumes (offsets.retention.minutes)\n",
			time.UnixMilli(p.OffsetsExpireMs).UTC().Format(time.RFC3339))
	}
	for _, m := range p.Silent {
		writeTo(w, "silent: %s\n", groups.Silence(m))
	}
	if remove := g.RemoveSilent(); len(p.Silent) > 0 && !strings.Contains(p.Text, remove) {
		writeTo(w, "  to do: to end the wait, run %s\n", remove)
	}
	if p.Kind != "" {
		writeTo(w, "cause: %s %s\n", p.Title(), p.Text)
	}
}

// rebalanceText lists the last rebalances, and then the advice for the members that were removed or have left repeatedly.
func (e *env) rebalanceText(w io.Writer, wide bool, all []activity.Rebalance) {
	const few = 5
	departures := make(map[string]int)
	for _, r := range all {
		if r.Cause == "left" {
			departures[r.Member()]++
		}
	}
	if !wide {
		all = all[:min(len(all), few)]
	}
	if len(all) == 0 {
		return
	}
	var rows [][]string
	var remedies []string
	for _, r := range all {
		took := lagText(r.DurationMs)
		if r.Running {
			took = "running"
		}
		rows = append(rows, []string{cmp.Or(e.since(r.AtMs), "0s") + " ago", took, r.Member(), r.Text()})
		if (r.Removed || departures[r.Member()] > 1) && r.Remedy != "" && !slices.Contains(remedies, r.Remedy) {
			remedies = append(remedies, r.Remedy)
		}
	}
	fmt.Fprintln(w)
	writeTable(w, []string{"REBALANCE", "TOOK", "MEMBER", "CAUSE"}, rows, e.colorful(e.stdout))
	for _, remedy := range remedies {
		writeTo(w, "  to do: %s\n", remedy)
	}
}

func (e *env) groupPageText(w io.Writer, wide bool, pages []groups.Detail) {
	for i, p := range pages {
		if i > 0 {
			fmt.Fprintln(w)
		}
		writeTo(w, "%s: %s, %s, lag %d\n", p.Name, p.State,
			count(int64(len(p.Members)), "member"), p.Lag)
		if wide {
			writeTo(w, "protocol: %s %s\ncoordinator: %d\n", p.ProtocolType, p.Protocol, p.Coordinator)
			for _, m := range p.Members {
				writeTo(w, "member: %s at %s, client %s, %s", m.ID, m.Host, m.ClientID, count(int64(m.Partitions), "partition"))
				if m.InstanceID != "" {
					writeTo(w, ", instance %s", m.InstanceID)
				}
				fmt.Fprintln(w)
			}
		}
		e.progressText(w, &p)
		for _, problem := range p.Problems {
			writeTo(w, "problem: %s\n  to do: %s\n", problem.Text, problem.Remedy)
		}
		e.rebalanceText(w, wide, p.Rebalances)
		if len(p.Partitions) == 0 {
			continue
		}
		fmt.Fprintln(w)
		var rows [][]string
		for _, r := range p.Partitions {
			rows = append(rows, []string{
				r.Topic, strconv.Itoa(int(r.Partition)), known(r.Committed),
				strconv.FormatInt(r.End, 10), strconv.FormatInt(r.Lag, 10), lagText(r.LagMs), r.Member,
			})
		}
		head := []string{"TOPIC", "PARTITION", "COMMITTED", "END", "LAG", "TIME-LAG", "MEMBER"}
		writeTable(w, head, rows, e.colorful(e.stdout))
		e.blockerText(w, p.Partitions)
	}
}

// lagText is an age for people.
func lagText(ms *int64) string {
	if ms == nil {
		return "?"
	}
	d := units.Duration(*ms, time.Millisecond)
	steps := []time.Duration{time.Millisecond, time.Second, time.Minute}
	at := slices.IndexFunc([]time.Duration{time.Second, time.Hour}, func(b time.Duration) bool { return d < b })
	if at < 0 {
		at = 2
	}
	return d.Truncate(steps[at]).String()
}
