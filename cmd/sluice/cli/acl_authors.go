package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/calls/authors"
	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
	"github.com/sluicelog/sluice/cmd/sluice/ops/access"
	"github.com/sluicelog/sluice/controller/acl"
)

// jobSelection is the flags that choose jobs. A job must match one of the names, if any is given, and one of the authors.
type jobSelection struct {
	topics, groups, mirrors, principals []string
	noAuthor                            bool
}

func (s *jobSelection) register(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringArrayVar(&s.topics, "topic", nil, "a view, a topic with acked retention, or the topic that the schema registry follows")
	f.StringArrayVar(&s.groups, "group", nil, "a group with a dead-letter topic or a filter")
	f.StringArrayVar(&s.mirrors, "mirror", nil, "a mirror")
	f.StringArrayVar(&s.principals, "principal", nil, "only the work of this author, or of the authors in Group:NAME")
	f.BoolVar(&s.noAuthor, "no-author", false, "only work without a recorded author")
}

func (s *jobSelection) byName() bool   { return len(s.topics)+len(s.groups)+len(s.mirrors) > 0 }
func (s *jobSelection) byAuthor() bool { return len(s.principals) > 0 || s.noAuthor }

// onlyUnowned reports whether it names no author but the anonymous user. An empty result is then not due to a misspelled name.
func (s *jobSelection) onlyUnowned() bool {
	return !slices.ContainsFunc(s.principals, func(p string) bool { return typedPrincipal(p) != uses.AnonymousPrincipal })
}

func (s *jobSelection) matches(j authors.Job) bool {
	names := map[authors.JobKind][]string{
		authors.View: s.topics, authors.AckedRetention: s.topics, authors.DeadLetters: s.groups, authors.ShareFilter: s.groups, authors.Mirror: s.mirrors,
		authors.SchemaFollowing: s.topics,
	}
	author := j.Author == "" && s.noAuthor || slices.ContainsFunc(s.principals, func(p string) bool {
		group, isGroup := strings.CutPrefix(p, acl.GroupPrefix)
		return typedPrincipal(p) == j.Author || isGroup && j.Groups.Has(group)
	})
	return (!s.byName() || slices.Contains(names[j.Kind], j.Name)) && (!s.byAuthor() || author)
}

// withJobs passes the selected jobs to use. It then fails if a part of the jobs could not be listed.
func (s *jobSelection) withJobs(ctx context.Context, c *client, q authors.JobQuery, use func([]authors.Job) error) error {
	report, err := access.Jobs(ctx, c.service(), q)
	if err != nil {
		return err
	}

	err = use(slices.DeleteFunc(report.Jobs, func(j authors.Job) bool { return !s.matches(j) }))
	if report.Incomplete != "" {
		return errors.Join(failf(exitUnreachable, "%s; try again", report.Incomplete), err)
	}
	return err
}

var jobListing = listing[authors.Job]{
	name: func(j authors.Job) string { return j.Name }, untruncated: true,
	columns: []column[authors.Job]{
		{head: "KIND", cell: func(j authors.Job) string { return string(j.Kind) }},
		{head: "NAME", cell: func(j authors.Job) string { return j.Name }},
		{head: "AUTHOR", cell: func(j authors.Job) string { return cmp.Or(j.Author, "-") + authors.InGroups(j.Groups) }},
		{head: "HOST", cell: func(j authors.Job) string { return cmp.Or(j.Host, "-") }, wide: true},
		{head: "STATE", cell: func(j authors.Job) string {
			if j.Stopped == "" {
				return "running"
			}
			return "stopped: " + j.Stopped
		}},
	},
}

func (e *env) aclAuthorsCommand() *cobra.Command {
	var s jobSelection
	var form string
	cmd := &cobra.Command{
		Use:   "authors",
		Short: "List views, acked retention, dead letters and mirrors with the users they run as",
		Long: `Brokers do this work with the permissions of its author, and stop when the author loses them or is deleted.
An author keeps the groups that it had when it set the work up.`,
		Example: `  sluice acl authors
  sluice acl authors --no-author
  sluice acl authors --principal alice -o json`,
		RunE: func(*cobra.Command, []string) error {
			return e.admin(func(ctx context.Context, c *client) error {
				return s.withJobs(ctx, c, authors.JobQuery{}, func(jobs []authors.Job) error { return show(e, form, jobListing, jobs) })
			})
		},
	}
	s.register(cmd)
	outputFlag(cmd, &form, formTable)
	return cmd
}

func (e *env) aclTakeOverCommand() *cobra.Command {
	var s jobSelection
	var dryRun bool
	cmd := &cobra.Command{
		Use:   "take-over",
		Short: "Become the author of views, acked retention, dead letters or mirrors",
		Long: `The work then runs with your permissions, so check what it does first: a view shows its records to everyone who
may read the view. You need the permissions to set it up. If it would not run as you, nothing is changed.`,
		Example: `  sluice acl take-over --topic orders.eu
  sluice acl take-over --principal alice --dry-run
  sluice acl take-over --no-author`,
		RunE: func(*cobra.Command, []string) error {
			if !s.byName() && !s.byAuthor() {
				return usagef("give --topic, --group, --mirror, --principal or --no-author")
			}
			return e.admin(func(ctx context.Context, c *client) error {
				return s.withJobs(ctx, c, authors.JobQuery{AsCaller: true}, func(jobs []authors.Job) error { return e.takeOver(c, &s, jobs, dryRun) })
			})
		},
	}
	s.register(cmd)
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show the effect without changing anything")
	return cmd
}

func (e *env) takeOver(c *client, s *jobSelection, jobs []authors.Job, dryRun bool) error {
	for _, name := range slices.Concat(s.topics, s.groups, s.mirrors) {
		if !slices.ContainsFunc(jobs, func(j authors.Job) bool { return j.Name == name }) {
			return failf(exitNotFound, `nothing named %q matches; see "sluice acl authors"`, name)
		}
	}
	if len(jobs) == 0 && s.onlyUnowned() {
		e.say("there is nothing to take over")
		return nil
	}
	if len(jobs) == 0 {
		return failf(exitNotFound, `nothing matches; see "sluice acl authors"`)
	}
	if err := access.CheckTakeOver(jobs...); err != nil {
		return err
	}
	var errs []error
	for _, j := range jobs {
		if err := e.timed(func(ctx context.Context) error { return access.TakeOver(ctx, c.service(), j, dryRun) }); err != nil {
			errs = append(errs, fmt.Errorf("take over %s: %w", j, err))
		} else if dryRun {
			writeTo(e.stdout, "would take over %s\n", j.String())
		} else {
			e.say("took over %s", j.String())
		}
	}
	return errors.Join(errs...)
}

// warnOfStops writes to standard error, also with --yes and -q, so that the output for scripts stays the same.
func (e *env) warnOfStops(ctx context.Context, c *client, bindings []acl.Binding, users []string) {
	lines := access.WouldStop(ctx, c.service(), bindings, users)
	for _, line := range lines {
		writeTo(e.stderr, "warning: %s\n", line)
	}
	if len(lines) > 0 {
		writeTo(e.stderr, "another user can keep such work running with \"sluice acl take-over\"\n")
	}
}
