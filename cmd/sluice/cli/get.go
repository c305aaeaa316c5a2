package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/ops/records"
	"github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/log/keyindex"
)

// getFlags are the flags of get.
type getFlags struct {
	found       foundForm
	history     bool
	from, to    string
	limit       int
	by          string
	keyFormat   string
	partitions  []int32
	uncommitted bool
}

func (e *env) getCommand() *cobra.Command {
	var o getFlags
	cmd := &cobra.Command{
		Use:   "get TOPIC KEY",
		Short: "Print the latest value of a key, or its history",
		Long: `Exits with 3 if the search was complete and found no record. If the key's latest record is a tombstone, the
command prints no value and reports the deletion on stderr. Write a key that has a schema as consume prints it.
Bounds (--from, --to):  1200 (an offset)  -1h  2026-01-01  2026-01-01T12:00:00Z  @1767225600000`,
		Example: `  sluice get orders u1
  sluice get orders u1 --history --from -7d
  sluice get orders u1 --history --limit 5 -f '%d{rfc3339} %p/%o %v\n'
  sluice get orders 4711 --key-format int64             # a key written by Java's LongSerializer
  sluice get orders A-17 --by header:order-id
  sluice get orders c42 --by 'field:$.customer.id' --history
  sluice get orders u1 -o json                          # include the id, disk location and searched ranges`,
		Args:              e.exactArgs(2, "a topic name and a key"),
		ValidArgsFunction: e.completeOneTopic,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(cmd *cobra.Command, args []string) error {
			o.history = o.history || o.from != "" || o.to != "" || cmd.Flags().Changed("limit")
			return e.get(&o, args[0], args[1])
		},
	}
	f := cmd.Flags()
	f.BoolVar(&o.history, "history", false, "print every version, newest first; implied by --from, --to and --limit")
	f.StringVar(&o.from, "from", "", "only versions at or after this offset or time")
	f.StringVar(&o.to, "to", "", "only versions before this offset or time")
	f.IntVarP(&o.limit, "limit", "n", 0, "maximum number of versions")
	f.StringVar(&o.by, "by", ask.FieldKey, "field to match KEY against: key, header:NAME, field:PATH or key_field:PATH")
	f.StringVar(&o.keyFormat, "key-format", "text", "encoding of KEY: text, hex, base64, int32 or int64")
	f.Int32SliceVarP(&o.partitions, "partition", "p", nil, "search only these partitions")
	f.BoolVar(&o.uncommitted, "read-uncommitted", false, "include records of open and aborted transactions")
	o.found.flags(cmd)
	return cmd
}

// exactArgs wants n arguments and says what they are.
func (e *env) exactArgs(n int, what string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) != n {
			return usagef("%q requires %s; see %q", cmd.CommandPath(), what, cmd.CommandPath()+" --help")
		}
		return nil
	}
}

// completeOneTopic offers topics for the first argument alone.
func (e *env) completeOneTopic(cmd *cobra.Command, args []string, to string) ([]string, cobra.ShellCompDirective) {
	if len(args) > 0 {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	return e.completeTopics(cmd, args, to)
}

func (e *env) get(o *getFlags, topic, key string) error {
	q := ask.Query{Topic: topic, Field: o.by, Partitions: o.partitions, Latest: !o.history, Limit: o.limit, Uncommitted: o.uncommitted}
	enc, err := ask.ParseEncoding(o.keyFormat)
	if err != nil {
		return usagef("--key-format: %w", err)
	}
	if q.Value, err = enc.Decode(key); err != nil {
		return usagef("key %w", err)
	}
	if _, err := keyindex.ParseField(o.by); err != nil {
		return usagef("--by %w", err)
	}
	if q.Window, err = ask.ParseWindow(o.from, o.to, e.now()); err != nil {
		return usagef("--%w", err)
	}
	if o.limit < 0 {
		return usagef("invalid --limit %d: must not be negative", o.limit)
	}
	o.found.textKey = o.by == ask.FieldKey && (enc == ask.Text || enc == ask.Auto) && !o.found.decode.raw
	return e.find(&o.found, q, o.history, func(a *ask.Answer) error {
		what := fmt.Sprintf("%s %q", strings.TrimPrefix(o.by, ask.FieldHeader), key)
		return failf(exitNotFound, "no record in %s has %s: %s", topic, what, lookedAt(a))
	})
}

// lookedAt is what an empty answer rests on.
func lookedAt(a *ask.Answer) string {
	return fmt.Sprintf("searched %s in %s", count(searchedOffsets(a), "offset"), count(int64(len(a.Partitions)), "partition"))
}

func searchedOffsets(a *ask.Answer) (n int64) {
	for _, p := range a.Partitions {
		for _, r := range slices.Concat(p.Indexed, p.Scanned) {
			n += int64(r.To - r.From)
		}
	}
	return n
}

// search runs a lookup, and with a printer prints a history as it arrives.
func (e *env) search(ctx context.Context, c *client, q ask.Query, show *foundPrinter) (*ask.Answer, error) {
	line := e.startProgress("searching", "offset", !q.Latest)
	defer line.stop()
	return records.FindRetrying(ctx, c.service(), q, e.timeout, func(page *ask.Answer) error {
		if line.done.Add(searchedOffsets(page)); q.Latest || show == nil {
			return nil
		}
		return show.page(page)
	})
}

// find asks, page by page, and shows what comes. none is the error for an answer that proves that there is
// nothing.
func (e *env) find(form *foundForm, q ask.Query, history bool, none func(*ask.Answer) error) error {
	show, err := form.open(e, history)
	if err != nil {
		return err
	}
	defer show.decoder.close()
	// However long it takes to read a large topic: each request has its own bound.
	return e.adminFor(0, func(ctx context.Context, c *client) error {
		search := e.search
		if form.textKey {
			search = e.searchKey
		}
		whole, err := search(ctx, c, q, show)
		if err != nil {
			return err
		}
		if err := show.end(whole, q.Latest, func(r *ask.Record) string { return describeDeletion(ctx, c, r) }); err != nil {
			return err
		}
		switch {
		case whole.Skipped() != nil:
			return failf(exitUnreachable, "%w", whole.Skipped())
		case len(whole.Records) == 0 && whole.Undecided() != nil:
			return failf(exitUnreachable, "%w", whole.Undecided())
		case len(whole.Records) == 0:
			return none(whole)
		case whole.Undecided() != nil:
			e.say("a newer record may exist: %v", whole.Undecided())
		}
		return nil
	})
}
