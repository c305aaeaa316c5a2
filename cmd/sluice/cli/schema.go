package cli

import (
	"fmt"
	"io"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/ops/schemas"
)

func (e *env) schemaCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "schema",
		Short: "Manage Avro, Protobuf and JSON schemas",
		Long: "The schemas of a topic's keys and values are registered under the subjects TOPIC-key and TOPIC-value.\n" +
			"The commands use the cluster's registry, or the one that --schema-registry names.",
		Example: `  sluice schema register orders-value order.avsc
  sluice schema list
  sluice schema diff orders-value`,
		Args: cobra.ArbitraryArgs,
		RunE: e.noun,
	}
	var url string
	for _, sub := range []*cobra.Command{
		e.schemaListCommand(&url), e.schemaGetCommand(&url), e.schemaRegisterCommand(&url), e.schemaCheckCommand(&url),
		e.schemaDiffCommand(&url), e.schemaDeleteCommand(&url),
	} {
		sub.Flags().StringVar(&url, "schema-registry", "", "use the registry at `URL` (login: "+registryUserInfoVar+")")
		cmd.AddCommand(sub)
	}
	cmd.AddCommand(e.schemaCopyCommand())
	for _, sub := range cmd.Commands() {
		sub.Annotations = map[string]string{clientVerb: "yes"}
	}
	return cmd
}

// versionNumber parses a version argument.
func versionNumber(text string) (int, error) {
	if text == "latest" {
		return schemas.Latest, nil
	}
	n, err := strconv.ParseInt(text, 10, 32)
	if err != nil || n < 1 {
		return 0, usagef("invalid version %q: must be a positive number or latest", text)
	}
	return int(n), nil
}

// subjectArgs accepts a subject and between least and most further arguments.
func subjectArgs(least, most int) cobra.PositionalArgs {
	return cobra.MatchAll(cobra.RangeArgs(1+least, 1+most), func(_ *cobra.Command, args []string) error {
		if args[0] == "" {
			return usagef("the subject is empty")
		}
		return nil
	})
}

func versionListing() listing[schemas.Version] {
	return listing[schemas.Version]{
		name: func(v schemas.Version) string { return v.Subject },
		columns: []column[schemas.Version]{
			{head: "SUBJECT", cell: func(v schemas.Version) string { return v.Subject }},
			{head: "VERSION", cell: func(v schemas.Version) string { return strconv.Itoa(v.Number) }},
			{head: "ID", cell: func(v schemas.Version) string { return strconv.Itoa(v.ID) }},
			{head: "FORMAT", cell: func(v schemas.Version) string { return v.Format() }},
			{head: "GUID", cell: func(v schemas.Version) string { return v.GUID }, wide: true},
		},
	}
}

func (e *env) schemaListCommand(url *string) *cobra.Command {
	var form string
	var deleted bool
	cmd := &cobra.Command{
		Use:     "list [SUBJECT]",
		Aliases: []string{"ls"},
		Short:   "List the latest version of each subject, or all versions of one",
		Example: `  sluice schema list
  sluice schema list orders-value --deleted
  sluice schema list -o name`,
		Args:              cobra.MaximumNArgs(1),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(_ *cobra.Command, args []string) error {
			return e.withRegistry(*url, func(r *schemas.Registry) (err error) {
				l, versions := versionListing(), []schemas.Version(nil)
				if len(args) == 1 {
					l.name = func(v schemas.Version) string { return strconv.Itoa(v.Number) }
					versions, err = r.Versions(e.ctx, args[0], deleted)
				} else {
					versions, err = r.Newest(e.ctx, deleted)
				}
				if err != nil {
					return err
				}
				if deleted {
					l.columns = append(l.columns, column[schemas.Version]{
						head: "DELETED", cell: func(v schemas.Version) string { return strconv.FormatBool(v.Deleted) },
					})
				}
				return show(e, form, l, versions)
			})
		},
	}
	outputFlag(cmd, &form, formTable)
	cmd.Flags().BoolVar(&deleted, "deleted", false, "include soft-deleted subjects and versions")
	return cmd
}

func (e *env) schemaGetCommand(url *string) *cobra.Command {
	var form string
	var id int
	cmd := &cobra.Command{
		Use:   "get SUBJECT [VERSION]",
		Short: "Print a schema",
		Example: `  sluice schema get orders-value > order.avsc     # the latest version
  sluice schema get orders-value 2 -o json
  sluice schema get --id 7`,
		Args:              cobra.MaximumNArgs(2),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			byID, number := cmd.Flags().Changed("id"), schemas.Latest
			if byID == (len(args) > 0) || !byID && args[0] == "" {
				return usagef("specify either a subject or --id")
			}
			if len(args) == 2 {
				if number, err = versionNumber(args[1]); err != nil {
					return err
				}
			}
			return e.withRegistry(*url, func(r *schemas.Registry) (err error) {
				var v schemas.Version
				if byID {
					v, err = r.ByID(e.ctx, id)
				} else {
					v, err = r.Version(e.ctx, args[0], number)
				}
				if err != nil {
					return err
				}
				l := versionListing()
				l.single, l.text = true, func(w io.Writer, _ bool, _ []schemas.Version) { fmt.Fprint(w, e.schemaText(v.Pretty())) }
				return show(e, form, l, []schemas.Version{v})
			})
		},
	}
	outputFlag(cmd, &form, formTable)
	cmd.Flags().IntVar(&id, "id", 0, "print the schema with this id")
	return cmd
}

// schemaText escapes control characters for a terminal. Redirected output keeps the exact text.
func (e *env) schemaText(text string) string {
	if isTerminal(e.stdout) {
		return escape(text, isControlInText)
	}
	return text
}

func (e *env) schemaDiffCommand(url *string) *cobra.Command {
	return &cobra.Command{
		Use:   "diff SUBJECT [FROM [TO]]",
		Short: "Show the differences between two versions of a subject",
		Long:  "TO defaults to the latest version, and FROM to the one before it.",
		Example: `  sluice schema diff orders-value
  sluice schema diff orders-value 1
  sluice schema diff orders-value 1 3`,
		Args:              subjectArgs(0, 2),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(_ *cobra.Command, args []string) (err error) {
			subject, numbers := args[0], [2]int{0, schemas.Latest}
			for i, arg := range args[1:] {
				if numbers[i], err = versionNumber(arg); err != nil {
					return err
				}
			}
			return e.withRegistry(*url, func(r *schemas.Registry) error {
				if numbers[0] == 0 {
					live, err := r.Numbers(e.ctx, subject, false)
					if err != nil {
						return err
					}
					if len(live) < 2 {
						return failf(exitNotFound, "subject %q has only one version", subject)
					}
					numbers = [2]int(live[len(live)-2:])
				}
				from, err := r.Version(e.ctx, subject, numbers[0])
				if err != nil {
					return err
				}
				to, err := r.Version(e.ctx, subject, numbers[1])
				if err != nil {
					return err
				}
				_, err = io.WriteString(e.stdout, e.schemaText(schemas.Diff(from.Label(), to.Label(), from.Schema, to.Schema)))
				return err
			})
		},
	}
}

func (e *env) schemaDeleteCommand(url *string) *cobra.Command {
	var yes, dryRun, permanent bool
	cmd := &cobra.Command{
		Use:     "delete SUBJECT [VERSION]",
		Aliases: []string{"rm"},
		Short:   "Delete a subject or one of its versions",
		Long: "After a soft delete, consumers can still read the schema by its id, but a topic that validates rejects it.\n" +
			"After a permanent delete, they cannot decode its records unless another subject has the same schema.",
		Example: `  sluice schema delete orders-value 1
  sluice schema delete orders-value --dry-run
  sluice schema delete orders-value --permanent --yes`,
		Args:              subjectArgs(0, 1),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(_ *cobra.Command, args []string) (err error) {
			subject, number, verb := args[0], 0, "soft-delete"
			if permanent {
				verb = "permanently delete"
			}
			if len(args) == 2 {
				if number, err = versionNumber(args[1]); err != nil {
					return err
				}
			}
			return e.withRegistry(*url, func(r *schemas.Registry) error {
				versions, err := r.PlanDelete(e.ctx, subject, number, permanent)
				if err != nil {
					return err
				}
				what := fmt.Sprintf("subject %s with %s", subject, count(int64(len(versions)), "version"))
				if v := versions[0]; number != 0 {
					number, what = v.Number, fmt.Sprintf("%s (id %d)", v.Label(), v.ID)
				}
				if ok, err := e.confirm(verb, []string{what}, yes, dryRun); !ok {
					return err
				}
				return r.Delete(e.ctx, subject, number, permanent)
			})
		},
	}
	cmd.Flags().BoolVar(&permanent, "permanent", false, "also stop serving the schema by its id")
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "skip the confirmation prompt")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show the effect without changing anything")
	return cmd
}
