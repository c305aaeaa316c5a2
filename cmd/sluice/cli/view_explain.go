package cli

import (
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/ops/records"
)

func (e *env) viewExplainCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "explain FILTER",
		Short: "Show how a filter is parsed",
		Long: `Fields: key  value  header('name')  json('$.path')  schema_json('$.path')  field('$.path')  key_field('$.path')
        timestamp  partition  offset
Operators: = <> < <= > >=  BETWEEN  IN  LIKE  IS NULL  AND  OR  NOT
The output is a tree, with operands indented below their operator.`,
		Example: `  sluice view explain "header('region') = 'eu' AND json('$.total') > 100"
  sluice view explain "key LIKE 'eu-%' OR json('$.to.country') IN ('de', 'fr')"
  sluice view explain "timestamp >= '2026-01-01' AND NOT value IS NULL"`,
		Args: e.withFilter(1, "a filter"),
		RunE: func(_ *cobra.Command, args []string) error {
			f, err := records.NewFilter(args[0])
			if err != nil {
				return err
			}
			var fields []string
			for _, n := range f.Needs() {
				fields = append(fields, n.IndexKey())
			}
			if len(fields) > 0 {
				e.say("if the source topic has %s in index.keys, the view reads only batches that may match", strings.Join(fields, " or "))
			}
			_, err = io.WriteString(e.stdout, escape(f.Explain(), isControlInText))
			return err
		},
	}
}
