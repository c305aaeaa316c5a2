package cli

import (
	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/selector"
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
			f, err := filterOf(args[1])
			if err != nil {
				return err
			}
			o.where = append(o.where, where)
			if err := o.check(e); err != nil {
				return err
			}
			if !o.offsets.bounded {
				o.offsets.bounded, o.offsets.to = true, position{whence: fromEnd}
			}
			t := trial{filter: f, matchers: make(map[int32]*selector.Matcher)}
			o.keep = t.keep
			if err := e.consume(&o, args[:1]); err != nil {
				return err
			}
			t.report(e)
			return nil
		},
	}
	fl := cmd.Flags()
	fl.StringVarP(&where, "offset", "o", lastTried, "offset range to test, as in \"sluice consume\"")
	fl.StringVar(&o.form, "output", "", "print records as json or jsonl instead of using -f")
	fl.StringVarP(&o.format, "format", "f", `%v\n`, "format string for each record, as in \"sluice consume\"")
	return cmd
}

// trial applies a filter to what is consumed.
type trial struct {
	filter       *selector.Filter
	matchers     map[int32]*selector.Matcher
	all, matched int64
}

func (t *trial) keep(r *kgo.Record) bool {
	m := t.matchers[r.Partition]
	if m == nil {
		m = t.filter.Matcher(r.Partition)
		t.matchers[r.Partition] = m
	}
	rec := batch.Record{Offset: kafkaproto.Offset(r.Offset), Timestamp: r.Timestamp.UnixMilli(), Key: r.Key, Value: r.Value}
	for _, h := range r.Headers {
		rec.Headers = append(rec.Headers, batch.RecordHeader{Key: h.Key, Value: h.Value})
	}
	t.all++
	if !m.Match(&rec) {
		return false
	}
	t.matched++
	return true
}

func (t *trial) report(e *env) {
	e.say("%d of %s match", t.matched, count(t.all, "record"))
	errors := int64(0)
	for _, m := range t.matchers {
		errors += m.Errors
	}
	if errors > 0 {
		e.say("%s could not be evaluated: the value is not valid JSON", count(errors, "record"))
	}
}
