package cli

import (
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/ops/schemas"
)

// schemaFileFlags describe the schema file of register and check.
type schemaFileFlags struct {
	format     string
	references []string
	normalize  bool
}

func (o *schemaFileFlags) register(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&o.format, "type", "", "avro, protobuf or json (default: by the extension .avsc, .proto or .json)")
	f.StringArrayVar(&o.references, "reference", nil, "a schema that this one uses, as NAME=SUBJECT[@VERSION]; may be repeated")
	f.BoolVar(&o.normalize, "normalize", false, "ignore the order of properties and the form of names")
}

func (o *schemaFileFlags) read(e *env, file string) (s schemas.Schema, err error) {
	if s.Type = schemas.FormatOf(o.format, file); s.Type == "" {
		return s, usagef("the format of %q is unknown: set --type to avro, protobuf or json", file)
	}
	for _, text := range o.references {
		ref, err := schemas.ParseReference(text)
		if err != nil {
			return s, usagef("--reference: %w", err)
		}
		s.References = append(s.References, ref)
	}
	text, err := e.readText(file)
	if err == nil {
		s.Text, err = schemas.FileText(text)
	}
	if err != nil {
		return s, usagef("read the schema: %w", err)
	}
	return s, nil
}

func (e *env) schemaRegisterCommand(url *string) *cobra.Command {
	var o schemaFileFlags
	var form, level string
	var validate bool
	cmd := &cobra.Command{
		Use:   "register SUBJECT FILE",
		Short: "Register a schema as the next version of a subject",
		Long:  "The schema must be compatible with the subject's earlier versions. Registering it again changes nothing.",
		Example: `  sluice schema register orders-value order.avsc
  sluice schema register orders-value order.proto --reference money.proto=money@1
  sluice schema register orders-value - --type json --compatibility FULL < order.json`,
		Args: subjectArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			s, err := o.read(e, args[1])
			if err != nil {
				return err
			}
			return e.withRegistry(*url, func(r *schemas.Registry) error {
				if err := r.CheckName(e.ctx, args[0]); err != nil {
					return err
				}
				if level = strings.ToUpper(level); level != "" {
					if err := r.SetCompatibility(e.ctx, args[0], level); err != nil {
						return err
					}
					e.say("set the compatibility of %s to %s", args[0], level)
				}
				if cmd.Flags().Changed("validate") {
					if err := r.SetValidation(e.ctx, args[0], validate); err != nil {
						return err
					}
					e.say("set validateNewSchemas of %s to %t", args[0], validate)
				}
				v, err := r.Register(e.ctx, args[0], s, o.normalize)
				if err != nil {
					return err
				}
				e.say("registered %s with id %d", v.Label(), v.ID)
				if warning := r.PatternWarning(e.ctx, s); warning != "" {
					e.warn("%s", warning)
				}
				l := versionListing()
				l.single, l.name = true, func(v schemas.Version) string { return strconv.Itoa(v.ID) }
				return show(e, form, l, []schemas.Version{v})
			})
		},
	}
	o.register(cmd)
	outputFlag(cmd, &form, "")
	cmd.Flags().StringVar(&level, "compatibility", "", "first set the subject's `level`: NONE, or BACKWARD, FORWARD or FULL[_TRANSITIVE]")
	cmd.Flags().BoolVar(&validate, "validate", false, "first set the subject's validateNewSchemas; false accepts invalid names and defaults")
	return cmd
}

func (e *env) schemaCheckCommand(url *string) *cobra.Command {
	var o schemaFileFlags
	cmd := &cobra.Command{
		Use:   "check SUBJECT FILE",
		Short: "Check that a schema is compatible with a subject",
		Long:  "Nothing is registered. If the schema is incompatible, the reasons are printed and the exit status is 4.",
		Example: `  sluice schema check orders-value order.avsc
  sluice schema check orders-value order.proto --reference money.proto=money@1
  sluice schema check orders-value - --type json < order.json`,
		Args: subjectArgs(1, 1),
		RunE: func(_ *cobra.Command, args []string) error {
			s, err := o.read(e, args[1])
			if err != nil {
				return err
			}
			return e.withRegistry(*url, func(r *schemas.Registry) error {
				reasons, err := r.Check(e.ctx, args[0], s, o.normalize)
				if err != nil {
					return err
				}
				for _, reason := range reasons {
					writeTo(e.stdout, "%s\n", reason)
				}
				if len(reasons) > 0 {
					return failf(exitConflict, "the schema is incompatible with subject %q", args[0])
				}
				e.say("the schema is compatible with %s", args[0])
				return nil
			})
		},
	}
	o.register(cmd)
	return cmd
}
