package cli

import (
	"encoding/json"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/ops/offsets"
	"github.com/sluicelog/sluice/cmd/sluice/ops/records"
)

// lastTried is the range that a filter is tried on, of each partition.
const lastTried = "-1000:end"

func (e *env) viewTestCommand() *cobra.Command {
	o := consumeFlags{committed: true}
	var where string
	cmd := &cobra.Command{
		Use:   "test TOPIC FILTER",
		Short: "Print the recent records of a topic that match a filter",
		Example: `  sluice view test orders "header('region') = 'eu'"
  sluice view test orders "json('$.total') > 100" -o @-1h:end -f '%p/%o %v\n'
  sluice view test orders "key IS NULL" --output jsonl`,
		Args:              e.withFilter(2, "a topic and a filter"),
		ValidArgsFunction: e.completeTopics,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(_ *cobra.Command, args []string) error {
			f, err := records.NewFilter(args[1])
			if err != nil {
				return err
			}
			o.where = append(o.where, where)
			if err := o.check(e); err != nil {
				return err
			}
			if !o.offsets.Bounded {
				o.offsets.Bounded, o.offsets.To = true, offsets.Position{Whence: offsets.FromEnd}
			}
			decoder, err := o.decode.open(e, "")
			if err != nil {
				return err
			}
			defer decoder.close()
			if f.Schemas, err = decoder.fields(f.Filter); err != nil {
				return err
			}
			framed := false
			o.keep = func(r *kgo.Record) bool {
				framed = framed || len(r.Value) > 5 && r.Value[0] == 0 && json.Valid(r.Value[5:])
				return f.Match(r)
			}
			if err := e.consume(&o, args[:1]); err != nil {
				return err
			}
			e.say("%d of %s match", f.Matched, count(f.Seen, "record"))
			if n := f.Errors(); n > 0 {
				reason := "the value is not valid JSON"
				if inKey, inValue := f.SchemaFields(); inKey || inValue {
					reason = "the key or value names no schema, or is malformed"
				}
				e.say("%s could not be evaluated: %s", count(n, "record"), reason)
				if framed && !strings.Contains(strings.ToLower(args[1]), "schema_json") {
					e.say("some values start with a Schema Registry header; use schema_json() instead of json()")
				}
			}
			e.checkView(args[0], f.Filter)
			return f.Undecided.Err()
		},
	}
	fl := cmd.Flags()
	fl.StringVarP(&where, "offset", "o", lastTried, "offset range to test, as in \"sluice consume\"")
	fl.StringVar(&o.form, "output", "", "print records as json or jsonl instead of using -f")
	fl.StringVarP(&o.format, "format", "f", `%v\n`, "format string for each record, as in \"sluice consume\"")
	o.decode.register(cmd)
	return cmd
}
