package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/ops/manifest"
	"github.com/sluicelog/sluice/cmd/sluice/ops/objects"
	"github.com/sluicelog/sluice/controller/config"
)

type applyOptions struct {
	form        string
	dryRun, yes bool
	// listsUndeclared is true if prefix was given, which may be empty.
	listsUndeclared bool
	prefix          string
	// refuseLosses, if set, returns the error that replaces the confirmation of settings that delete records.
	refuseLosses func(losses []string) error
}

func (e *env) applyCommand() *cobra.Command {
	var paths []string
	var o applyOptions
	cmd := &cobra.Command{
		Use:   "apply -f FILE...",
		Short: "Create or update topics, queues, views, schemas, users, ACLs, quotas and limits from YAML files",
		Long: `Validates all files, prints the difference and then applies it. It never deletes a resource or a setting, and
it is safe to repeat. A setting that would delete stored records needs a confirmation.
It reads Strimzi's KafkaTopic, and the ACLs and quotas of its KafkaUser. "sluice export" writes the native format:

  topics:
    - {name: orders, partitions: 6, config: {retention.ms: 86400000}}
  queues:
    - {name: jobs, group_config: {share.order: key}}
  views:
    - {name: orders.eu, source: orders, filter: "header('region') = 'eu'"}
  authors:
    - {kind: view, name: orders.eu, principal: "User:shop"}
  acls:
    - {principal: "User:shop", topic: orders, operations: [Write]}
  quotas:
    - {user: shop, producer_byte_rate: 10MiB}
  schemas:
    - {subject: orders-value, file: order.avsc, compatibility: FULL}
  limits:
    - {prefix: shop., max_partitions: 200, min_replicas: 3, config: {retention.ms: ..30d}}
  users:
    - {name: shop, password_file: shop.password}      # or password_env: VARIABLE`,
		Example: `  sluice apply -f cluster.yaml --dry-run
  sluice apply -f shop.yaml --dry-run --undeclared shop
  sluice apply -f topics.yaml -f acls.yaml
  sluice apply -f manifests/
  kubectl get kafkatopics,kafkausers -o yaml | sluice apply -f -
  sluice export -b old:9092 | sluice apply -f -`,
		Args:        cobra.ArbitraryArgs,
		Annotations: map[string]string{clientVerb: "yes"},
		RunE: func(cmd *cobra.Command, more []string) error {
			if o.listsUndeclared = cmd.Flags().Changed("undeclared"); o.listsUndeclared && !o.dryRun {
				return usagef("--undeclared needs --dry-run, because apply deletes nothing")
			}
			// A shell expands -f *.yaml to further arguments. After several -f, their order would be unknown.
			if len(paths) == 0 || (len(paths) > 1 && len(more) > 0) {
				return usagef("give each file or directory with -f, or -f - for standard input")
			}
			f, err := e.readManifest(slices.Concat(paths, more))
			if err != nil {
				return err
			}
			for _, w := range f.Warnings {
				writeTo(e.stderr, "warning: %s\n", w.Error())
			}
			return e.adminFor(0, func(ctx context.Context, c *client) error { return e.apply(ctx, c, f, o) })
		},
	}
	cmd.Flags().StringArrayVarP(&paths, "file", "f", nil, "YAML `file`, a directory of them, or - for standard input; can be repeated")
	cmd.Flags().BoolVar(&o.dryRun, "dry-run", false, "validate the files and print the difference without changing anything")
	cmd.Flags().BoolVarP(&o.yes, "yes", "y", false, "skip the confirmation prompt for settings that delete records")
	cmd.Flags().StringVar(&o.prefix, "undeclared", "", "with --dry-run, also list what the cluster has under this `prefix` and the files lack")
	outputFlag(cmd, &o.form, formTable)
	return cmd
}

func (e *env) readManifest(paths []string) (*manifest.File, error) {
	var l manifest.Loader
	for i, path := range paths {
		switch {
		case path != "-":
			l.Path(path)
		case slices.Index(paths, "-") < i:
			return nil, usagef("standard input can be read only once")
		default:
			l.Stream("standard input", e.stdin)
		}
	}
	return l.File()
}

func (e *env) apply(ctx context.Context, c *client, f *manifest.File, o applyOptions) error {
	registry, closeRegistry := e.lazyRegistry()
	defer closeRegistry()
	cluster := manifest.Cluster{Client: c.service(), Registry: registry, Environ: e.environ, Timeout: e.timeout}
	plan, err := f.Compare(ctx, cluster)
	if err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	for _, skipped := range plan.Skipped {
		writeTo(e.stderr, "warning: %s\n", skipped.Error())
	}
	for _, text := range plan.Warnings {
		e.warn("%s", text)
	}
	e.warnOfDenials(plan.Denials)
	if err := e.showChanges(ctx, cluster, f, plan.Changes, o); err != nil {
		return err
	}
	switch changes := count(int64(len(plan.Changes)), "change"); {
	case len(plan.Changes) == 0:
		e.say("no changes")
	case o.dryRun:
		for _, lost := range plan.Losses {
			e.say("would delete %s", lost)
		}
		e.say("would apply %s", changes)
	case len(plan.Losses) > 0 && o.refuseLosses != nil:
		return o.refuseLosses(plan.Losses)
	default:
		if len(plan.Losses) > 0 {
			if _, err := e.confirm("delete", plan.Losses, o.yes, false); err != nil {
				return err
			}
		}
		tiered := slices.Compact(slices.Sorted(slices.Values(plan.Tiered)))
		defer e.undoAdvice(c, tiered, objects.DeletedRecords)(tiered) // Also a failed plan may have changed their settings.
		if err := plan.Apply(ctx); err != nil {
			return err
		}
		e.say("applied %s", changes)
	}
	e.warnOfNewFilters(plan.Changes)
	var racks, listed, queues []string // In a dry run, the group of a new queue does not exist.
	for _, change := range plan.Changes {
		if strings.HasSuffix(change.Field, config.AckedGroupsKey) {
			listed = append(listed, change.To)
		}
		if strings.HasSuffix(change.Field, config.LeaderRacksKey) {
			racks = append(racks, change.To)
		}
		if change.Kind == "queue" {
			queues = append(queues, change.Name)
		}
	}
	e.warnOfListedGroups(c, strings.Join(listed, ","), queues...)
	e.warnOfUnknownRacks(c, strings.Join(racks, ","))
	return nil
}

func (e *env) showChanges(ctx context.Context, cluster manifest.Cluster, f *manifest.File, lines []manifest.Change, o applyOptions) error {
	if o.listsUndeclared {
		cluster.Registry = e.optionalRegistry(cluster.Registry)
		undeclared, unread, err := f.Undeclared(ctx, cluster, o.prefix)
		if err != nil {
			return err
		}
		for _, denial := range unread {
			e.warn("the list of undeclared resources is incomplete: %v", denial)
		}
		lines = append(slices.Clone(lines), undeclared...)
	}

	if len(lines) == 0 && (o.form == formTable || o.form == formWide) {
		o.form = ""
	}
	return show(e, o.form, changeListing(), lines)
}

func changeListing() listing[manifest.Change] {
	return listing[manifest.Change]{
		name: func(c manifest.Change) string { return c.Kind + "/" + c.Name }, untruncated: true,
		columns: []column[manifest.Change]{
			{head: "ACTION", cell: func(c manifest.Change) string { return c.Action }},
			{head: "KIND", cell: func(c manifest.Change) string { return c.Kind }},
			{head: "NAME", cell: func(c manifest.Change) string { return c.Name }},
			{head: "FIELD", cell: func(c manifest.Change) string { return c.Field }},
			{head: "FROM", cell: func(c manifest.Change) string { return *cmp.Or(c.From, new("-")) }},
			{head: "TO", cell: func(c manifest.Change) string { return c.To }},
		},
	}
}

func (e *env) exportCommand() *cobra.Command {
	var sections []string
	all := strings.Join(manifest.Sections, ", ")
	cmd := &cobra.Command{
		Use:   "export",
		Short: "Print topics, queues, views, schemas, ACLs, quotas and limits as a file for \"sluice apply\"",
		Long: `Includes the topics that you may describe, except internal ones. Records, offsets, users, mirrors and broker
settings are not exported. If anything cannot be read, the command fails and prints nothing. A cluster needs no
schema registry, unless --only names the schemas.`,
		Example: `  sluice export > cluster.yaml
  sluice export --only topics,views
  sluice export | diff cluster.yaml -`,
		Args:              cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(*cobra.Command, []string) error {
			for _, s := range sections {
				if !slices.Contains(manifest.Sections, s) {
					return usagef("unknown section %q in --only; the sections are %s", s, all)
				}
			}
			registry, closeRegistry := e.lazyRegistry()
			defer closeRegistry()
			if len(sections) == 0 {
				registry = e.optionalRegistry(registry)
				sections = manifest.Sections
			}
			return e.adminFor(0, func(ctx context.Context, c *client) error {
				data, err := manifest.Export(ctx, manifest.Cluster{Client: c.service(), Registry: registry, Timeout: e.timeout}, sections)
				if codeOf(err) == exitDenied {
					return fmt.Errorf("%w; to leave out a section, use --only", err)
				} else if err != nil {
					return err
				}
				_, err = e.stdout.Write(data)
				return err
			})
		},
	}
	cmd.Flags().StringSliceVar(&sections, "only", nil, "sections to export: "+all+" (default: all)")
	return cmd
}
