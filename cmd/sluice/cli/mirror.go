package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/retry"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
	"github.com/sluicelog/sluice/kafkaproto/units"
)

func (e *env) mirrorCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "mirror",
		Short: "Copy topics from another cluster with the same offsets",
		Example: `  sluice mirror create old --from kafka-1:9092
  sluice mirror status old
  sluice mirror promote old`,
		Args: cobra.ArbitraryArgs,
		RunE: e.noun,
	}
	cmd.AddCommand(e.mirrorCreateCommand(), e.mirrorAlterCommand(), e.mirrorListCommand(), e.mirrorStatusCommand(),
		e.mirrorSwitchCommand(mirrors.Pause, "Stop copying; the topics stay read-only"),
		e.mirrorSwitchCommand(mirrors.Resume, "Continue copying, and check stopped partitions again"),
		e.mirrorPromoteCommand(), e.mirrorDeleteCommand())
	return cmd
}

// onMirror completes a command whose argument is a mirror's name.
func (e *env) onMirror(cmd *cobra.Command, run func(c *client, name string) error) *cobra.Command {
	cmd.Args, cmd.Annotations = e.exactArgs(1, "a mirror name"), map[string]string{clientVerb: "yes"}
	cmd.ValidArgsFunction = func(_ *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
		return e.complete(args, func(ctx context.Context, c *client) (names []string, err error) {
			all, err := mirrors.List(ctx, c)
			for _, m := range all {
				names = append(names, m.Name)
			}
			return names, err
		})
	}
	cmd.RunE = func(_ *cobra.Command, args []string) error {
		return e.adminFor(0, func(_ context.Context, c *client) error { return run(c, args[0]) })
	}
	return cmd
}

// mirrorRequest retries a request until --timeout. A change may take the broker's timeout in addition to --timeout.
func (e *env) mirrorRequest(c kmsg.Requestor, req *mirrors.Request) (mirrors.Status, error) {
	timeout := e.timeout
	if req.Action != mirrors.Describe {
		timeout = units.Add(timeout, mirrors.TimeoutMillis*time.Millisecond)
	}
	ctx, cancel := context.WithTimeout(e.ctx, timeout)
	defer cancel()
	retries, stop := context.WithTimeout(ctx, e.timeout)
	defer stop()
	attempts := 0
	status, err := retry.Value(retries, func() (mirrors.Status, error) {
		attempts++
		status, err := mirrors.Do(ctx, c, req)
		if errors.Is(err, kerr.NetworkException) { // The broker has given up on the source, so the failure is final.
			err = mirrorError(err)
		}
		return status, err
	})
	switch { // A failed attempt may have taken effect.
	case attempts > 1 && req.Action == mirrors.Delete && errors.Is(err, kerr.ResourceNotFound):
		return status, nil
	case attempts > 1 && errors.Is(err, kerr.DuplicateResource):
		return status, fmt.Errorf("%w; an interrupted attempt of this command may have created it", mirrorError(err))
	}
	return status, mirrorError(err)
}

func mirrorError(err error) error {
	fault, ok := errors.AsType[*kafkaproto.Fault](err)
	if !ok {
		return err
	}
	code := exitCodes[ops.MirrorKind(err)]
	if fault.Kafka == kerr.NetworkException || fault.Kafka == kerr.UnsupportedVersion { // Scripts know these as plain failures.
		code = exitFailed
	}
	return failf(code, "%s", fault.Text)
}

func (e *env) mirrorListCommand() *cobra.Command {
	var form string
	cmd := &cobra.Command{
		Use:     "list",
		Aliases: []string{"ls"},
		Short:   "List mirrors with their state and lag",
		Example: `  sluice mirror list
  sluice mirror list -o wide
  sluice mirror list -o json`,
		Args:              cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(*cobra.Command, []string) error {
			return e.admin(func(ctx context.Context, c *client) error {
				all, err := retry.Value(ctx, func() ([]mirrors.Status, error) { return mirrors.List(ctx, c) })
				if err != nil {
					return mirrorError(err)
				}
				return show(e, form, mirrorListing(), all)
			})
		},
	}
	outputFlag(cmd, &form, formTable)
	return cmd
}

func mirrorListing() listing[mirrors.Status] {
	name := func(m mirrors.Status) string { return m.Name }
	return listing[mirrors.Status]{name: name, columns: []column[mirrors.Status]{
		{head: "MIRROR", cell: name},
		{head: "STATE", cell: func(m mirrors.Status) string { return string(m.State) }},
		{head: "FROM", cell: func(m mirrors.Status) string { return strings.Join(m.From, ",") }},
		{head: "PARTITIONS", cell: func(m mirrors.Status) string { return strconv.Itoa(m.PartitionCount) }},
		{head: "NOT-COPYING", cell: func(m mirrors.Status) string { return strconv.Itoa(m.NotCopying) }},
		{head: "LAG", cell: func(m mirrors.Status) string { return known(m.Lag) }},
		{head: "NOTES", cell: func(m mirrors.Status) string { return strconv.Itoa(len(m.Notes)) }},
		{head: "TOPICS", wide: true, cell: func(m mirrors.Status) string { return m.Pattern }},
		{head: "THROTTLE", wide: true, cell: func(m mirrors.Status) string { return known(m.Throttle) }},
		{head: "OWNER", wide: true, cell: func(m mirrors.Status) string { return m.Owner }},
	}}
}

func (e *env) mirrorStatusCommand() *cobra.Command {
	var form string
	cmd := &cobra.Command{
		Use:     "status NAME",
		Aliases: []string{"describe"},
		Short:   "Show the lag of each partition and the gaps that prevent a promotion",
		Example: `  sluice mirror status old
  sluice mirror status old -o wide
  sluice mirror status old -o json`,
	}
	outputFlag(cmd, &form, formTable)
	return e.onMirror(cmd, func(c *client, name string) error {
		status, err := e.mirrorRequest(c, &mirrors.Request{Action: mirrors.Describe, Name: name})
		if err != nil {
			return err
		}
		l := mirrorListing()
		l.single, l.text = true, e.mirrorStatusText
		return show(e, form, l, []mirrors.Status{status})
	})
}

func (e *env) mirrorStatusText(w io.Writer, wide bool, one []mirrors.Status) {
	mirrorListing().table(e, w, wide, one)
	var rows [][]string
	for _, p := range one[0].Partitions {
		rows = append(rows, []string{
			p.Topic, strconv.Itoa(int(p.Partition)), known(p.End), known(p.SourceEnd), known(p.Lag),
			strings.TrimSuffix(string(p.State)+": "+p.Reason, ": "),
		})
	}
	if len(rows) > 0 {
		writeTo(w, "\n")
		writeTable(w, []string{"TOPIC", "PARTITION", "END", "SOURCE-END", "LAG", "STATE"}, rows, e.colorful(w))
	}
	if len(one[0].Notes)+len(one[0].Repeats)+len(one[0].Gaps) > 0 {
		writeTo(w, "\n")
	}
	writeMirrorNotes(w, one[0])
}

func writeMirrorNotes(w io.Writer, m mirrors.Status) {
	for _, n := range m.Notes {
		if !n.Blocking {
			writeTo(w, "note: %s\n", n.String())
		}
	}
	for _, n := range m.Repeats {
		writeTo(w, "repeats: %s\n", n.String())
	}
	for _, g := range m.Gaps {
		switch {
		case g.Accepted:
			writeTo(w, "accepted: %s (gap %s)\n", g.String(), g.Name)
		case m.State == mirrors.Promoted:
			writeTo(w, "forced: %s (gap %s)\n", mirrors.Note{Topic: g.Topic, Group: g.Group, Text: g.Text}.String(), g.Name)
		case g.Waiting:
			writeTo(w, "waiting: %s (gap %s)\n", g.String(), g.Name)
		case g.Acceptable:
			writeTo(w, "problem: %s (or promote with --accept %s)\n", g.String(), g.Name)
		default:
			writeTo(w, "problem: %s (gap %s)\n", g.String(), g.Name)
		}
	}
}

func (e *env) mirrorSwitchCommand(action mirrors.Action, short string) *cobra.Command {
	cmd := &cobra.Command{
		Use:   string(action) + " NAME",
		Short: short,
		Example: `  sluice mirror pause old
  sluice mirror status old
  sluice mirror resume old`,
	}
	var accept []string
	if action == mirrors.Resume {
		cmd.Flags().StringArrayVar(&accept, "accept", nil, "tombstones:TOPIC copies a compacted topic that may have missed deletions")
	}
	return e.onMirror(cmd, func(c *client, name string) error {
		status, err := e.mirrorRequest(c, &mirrors.Request{Action: action, Name: name, Accept: accept})
		if err == nil {
			e.say("mirror %s is %s", name, status.State)
		}
		return err
	})
}
