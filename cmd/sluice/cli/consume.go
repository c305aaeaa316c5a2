package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/ops/offsets"
)

// consumeFlags are the flags of consume.
type consumeFlags struct {
	form, format string
	where        []string // -o: an offset, or a form of output
	partitions   []int32
	count        int64
	group        string
	toEnd        bool
	null         bool
	jsonLines    bool
	committed    bool
	uncommitted  bool
	share        bool
	regex        bool
	ack          string
	decode       decodeFlags

	offsets   offsets.Range
	placed    bool // -o named an offset
	discovery topicDiscovery
	// commitStart is true for Kafka's console consumer, and for a start at the end.
	commitStart bool
	// stable is --read-committed, with which the end of a partition is its last stable offset.
	stable bool
	// keep tells which records are printed and counted; nil: all.
	keep func(*kgo.Record) bool
}

func (e *env) consumeCommand() *cobra.Command {
	var o consumeFlags
	cmd := &cobra.Command{
		Use:   "consume TOPIC...",
		Short: "Consume records from topics and print them",
		Long: `Waits for new records unless an offset range, -e or -n sets an end.
Only committed records are printed. If an open transaction holds back such records of the range for longer than
--timeout, the command exits with 6.
If the topic has a schema, records are printed as JSON, except with --raw or a format with lengths or encodings.
On a terminal, control characters in records are escaped. Piped or redirected output is not escaped.
With -g, -e also waits until the other members have committed the current records of their partitions.
With --share, each record is acknowledged after it is printed, and -e waits until the group has finished with
all current records, including delayed ones.

Offsets (-o):  start  end  100  +5 (after the start)  -10 (before the end)
  100:200  start:end  -10:end                       ranges (the end is exclusive)
  @-1h  @2026-01-01  @2026-01-01:1h  @-2h:-1h       by timestamp
Format (-f):  %t topic  %p partition  %o offset  %k key  %v or %s value  %h headers  %T timestamp in ms
  %d{rfc3339} %d{go#15:04:05#} %d{strftime[%F]}     formatted timestamp
  %K %V lengths  %k{hex} %v{base64} encodings  %h{%k=%v } each header  %e leader epoch  %i count`,
		Example: `  sluice consume orders
  sluice consume orders -o start:end -f '%p/%o %d{rfc3339} %k=%v\n'
  sluice consume orders -o -10 -n 10
  sluice consume orders -o @-1h:end -J | jq .value
  sluice consume orders payments -g billing
  sluice consume jobs --share -g workers`,
		Args:              e.minArgs(1, "a topic name"),
		ValidArgsFunction: e.completeTopics,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(cmd *cobra.Command, args []string) error {
			declined := cmd.Flags().Changed("read-committed") && !o.stable // also by the property isolation.level
			o.committed = !o.uncommitted && !declined
			if err := o.check(e); err != nil {
				return err
			}
			o.commitStart = e.records.Format != nil || o.offsets.From.Whence == offsets.FromEnd
			if o.regex {
				return e.consumeMatching(&o, args)
			}
			slices.Sort(args)
			return e.consume(&o, slices.Compact(args))
		},
	}
	f := cmd.Flags()
	f.StringArrayVarP(&o.where, "offset", "o", nil, "start offset or offset range (default start); "+
		"also accepts json or jsonl")
	f.StringVar(&o.form, "output", "", "print records as json or jsonl instead of using -f")
	f.BoolVarP(&o.jsonLines, "json-lines", "J", false, "same as --output jsonl")
	f.StringVarP(&o.format, "format", "f", `%v\n`, "format string for each record")
	f.Int32SliceVarP(&o.partitions, "partition", "p", nil, "consume only these partitions")
	f.Int64VarP(&o.count, "num", "n", 0, "exit after this many records")
	f.BoolVarP(&o.toEnd, "exit", "e", false, "exit at the current end of each partition")
	f.StringVarP(&o.group, "group", "g", "", "join this consumer group and commit offsets")
	f.BoolVar(&o.regex, "regex", false, regexHelp)
	f.BoolVar(&o.share, "share", false, "consume as a queue: -g names a share group")
	f.StringVar(&o.ack, "ack", "", "with --share: accept (default), release or reject each record")
	f.BoolVarP(&o.null, "null", "Z", false, "print null keys and values as NULL")
	f.BoolVar(&o.stable, "read-committed", false, "end a range before an open transaction, instead of waiting for it")
	f.BoolVar(&o.uncommitted, "read-uncommitted", false, "include records of open and aborted transactions")
	o.decode.register(cmd)
	_ = cmd.RegisterFlagCompletionFunc("group", e.completeGroups)
	return cmd
}

// check reads -o, and refuses flags that do not go together.
func (o *consumeFlags) check(e *env) error {
	for _, w := range o.where {
		if slices.Contains(forms, w) {
			o.form = w
			continue
		}
		if o.placed {
			return usagef("-o specifies more than one offset")
		}
		var err error
		if o.offsets, err = offsets.Parse(w, e.now()); err != nil {
			return err
		}
		o.placed = true
	}
	if o.jsonLines {
		o.form = formLines
	}
	if o.form != "" && o.form != formJSON && o.form != formLines {
		return usagef("output format %s is not supported for records; use json, jsonl or -f", o.form)
	}
	if o.toEnd && !o.offsets.Bounded {
		o.offsets.Bounded, o.offsets.To = true, offsets.Position{Whence: offsets.FromEnd}
	}
	if o.count < 0 {
		return usagef("invalid -n %d: must not be negative", o.count)
	}
	return cmp.Or(o.checkShare(), o.checkGroup())
}

func (o *consumeFlags) checkGroup() error {
	if o.group == "" {
		return nil
	}
	if len(o.partitions) > 0 {
		return usagef("-p and -g cannot be combined: the group assigns the partitions")
	}
	r := o.offsets
	if r.From.N != 0 || r.From.Whence != offsets.FromStart && r.From.Whence != offsets.FromEnd ||
		r.Bounded && (r.To.N != 0 || r.To.Whence != offsets.FromEnd) {
		return usagef("with -g, -o must be start or end and applies only to partitions without a committed offset; "+
			"to reset the offsets, run: sluice group seek --to OFFSET %s", shellArg(o.group))
	}
	return nil
}

// consume reads until the range ends, -n records are out, or the user interrupts.
func (e *env) consume(o *consumeFlags, topics []string) error {
	p, err := newPrinter(e, o)
	if err != nil {
		return err
	}
	defer p.decoder.close()
	if o.share {
		return e.consumeShare(o, topics, p)
	}
	var r reader
	var reading *client
	if err := e.admin(func(ctx context.Context, c *client) error {
		if r, err = e.planReader(ctx, c, o, topics); err != nil || r.finished() {
			return err
		}
		reading, err = c.successor(r.opts...)
		return err
	}); err != nil || reading == nil {
		return err
	}
	defer reading.Close()

	r.failures = e.newPollFailures(o)
	return r.run(e, reading, p)
}

func (e *env) planReader(ctx context.Context, c *client, o *consumeFlags, topics []string) (reader, error) {
	if o.group != "" {
		return groupReader(ctx, c, o, topics)
	}

	spans, err := o.resolve(ctx, c, topics)
	if err != nil {
		return reader{}, err
	}
	e.warnSkipped(o, spans)
	return directReader(o, spans), nil
}

func (o *consumeFlags) resolve(ctx context.Context, c *client, topics []string) (offsets.Spans, error) {
	// An offset or a time after the last stable offset must not move back to it.
	stableEnd := o.committed && !o.awaitsTransactions() && (o.stable || o.offsets.From.Whence == offsets.FromEnd)
	return offsets.Resolve(ctx, c.service(), offsets.Query{Topics: topics, Partitions: o.partitions, Range: o.offsets, Committed: stableEnd})
}

// awaitsTransactions reports whether the range includes the records that follow an open transaction. It always does
// when records are saved for produce -J, because the copy would lack them.
func (o *consumeFlags) awaitsTransactions() bool {
	return o.committed && o.offsets.Bounded && (!o.stable || o.saves())
}

func (o *consumeFlags) saves() bool { return o.decode.raw && o.form == formLines }

// warnSkipped tells when an exact offset is no longer, or not yet, in the log.
func (e *env) warnSkipped(o *consumeFlags, spans offsets.Spans) {
	if o.offsets.From.Whence != offsets.Exactly {
		return
	}
	var moved []string
	for k, s := range spans {
		if s.From != o.offsets.From.N {
			moved = append(moved, fmt.Sprintf("%s/%d starts at %d and ends at %d", k.Topic, k.Number, s.Start, s.End))
		}
	}
	if len(moved) > 0 {
		slices.Sort(moved)
		e.say("offset %d is out of range, using the nearest offset: %s", o.offsets.From.N, strings.Join(moved, "; "))
	}
}
