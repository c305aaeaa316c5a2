package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/erasure"
	"github.com/sluicelog/sluice/cmd/sluice/ops/keyforms"
	"github.com/sluicelog/sluice/cmd/sluice/ops/records"
	"github.com/sluicelog/sluice/cmd/sluice/ops/schemas"
	"github.com/sluicelog/sluice/kafkaproto/ask"
)

// topicErase holds the flags and arguments of `topic erase`.
type topicErase struct {
	form, keyFormat          string
	check, wait, yes, dryRun bool
	acceptOldVersions        bool
	names                    []string // the keys as typed
	keys                     [][]byte
	text                     bool // the keys are not encoded
	compacted                bool // of the topic
}

const unseenCopies = "not searched: a standby or other mirror, dead letters and other topics, consumers' copies, removed brokers, volume snapshots, " +
	"freed disk blocks, copies of the bucket, old versions of objects, soft-deleted objects (Google Cloud's default), and interrupted uploads"

func (e *env) topicEraseCommand() *cobra.Command {
	var o topicErase
	cmd := &cobra.Command{
		Use:   "erase TOPIC KEY...",
		Short: "Erase keys from a compacted topic, and check that their values are gone",
		Long: `Writes a tombstone to every partition that has a value of the key. Compaction removes the values later.
If the topic has no deadline for that (max.compaction.lag.ms), the command writes the tombstones and exits with 4.
Write a key that has a schema as consume prints it.
--check reads the topic's files on every broker and in the bucket. It exits with 0 if no value is left, with 1 if
one is, and with 6 if a place could not be searched. --wait repeats the check until none is left, until someone
must act, or until an explicit --timeout.
Old versions of objects are not searched, so a bucket with versioning or soft delete also gives 6, if the topic has
had objects in it. So does one whose settings are unknown. --accept-old-versions leaves them to the bucket's own rules.`,
		Example: `  sluice topic erase profiles ada bob           # prompts for confirmation
  sluice topic erase profiles ada bob --check   # where are the values still stored?
  sluice topic erase profiles ada --yes --wait`,
		Args:              e.minArgs(2, "a topic name and a key"),
		ValidArgsFunction: e.completeOneTopic,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := o.parse(args[1:]); err != nil {
				return err
			}
			var bound time.Duration
			if cmd.Flags().Changed("timeout") {
				bound = e.timeout
			}
			return e.adminFor(0, func(ctx context.Context, c *client) error {
				return e.topicErase(ctx, erasure.Topic{Client: c.service(), Name: args[0], Patience: e.timeout}, &o, bound)
			})
		},
	}
	outputFlag(cmd, &o.form, formTable)
	f := cmd.Flags()
	f.BoolVar(&o.check, "check", false, "write nothing; report where values are still stored and when they will be gone")
	f.BoolVar(&o.wait, "wait", false, "wait until no value is stored")
	f.BoolVar(&o.acceptOldVersions, "accept-old-versions", false, "pass the check although the bucket may keep old versions of objects")
	f.StringVar(&o.keyFormat, "key-format", "text", "encoding of KEY: text, hex, base64, int32 or int64")
	f.BoolVarP(&o.yes, "yes", "y", false, "skip the confirmation prompt")
	f.BoolVar(&o.dryRun, "dry-run", false, "show the effect without changing anything")
	return cmd
}

func (o *topicErase) parse(names []string) error {
	encoding, err := ask.ParseEncoding(o.keyFormat)
	switch {
	case err != nil:
		return usagef("--key-format: %w", err)
	case len(names) > ask.MaxFileKeys:
		return usagef("%d keys are too many: the limit is %d for one command", len(names), ask.MaxFileKeys)
	case o.dryRun && (o.check || o.wait):
		return usagef("--dry-run cannot be combined with --check or --wait")
	}
	o.text = encoding == ask.Text || encoding == ask.Auto
	for _, name := range names {
		key, err := encoding.Decode(name)
		if err != nil {
			return usagef("key %w", err)
		}
		if !slices.ContainsFunc(o.keys, func(k []byte) bool { return slices.Equal(k, key) }) {
			o.names, o.keys = append(o.names, name), append(o.keys, append([]byte{}, key...)) // An empty key is not null.
		}
	}
	return nil
}

func (e *env) topicErase(ctx context.Context, t erasure.Topic, o *topicErase, bound time.Duration) error {
	policy, err := t.Policy(ctx)
	switch {
	case err != nil:
		return err
	case !policy.Compacted && !o.check:
		return failf(exitConflict, "topic %s is not compacted, so a tombstone would erase nothing. Retention or `sluice topic trim` deletes its records with all "+
			"earlier ones. If only the latest record of each key is needed, set cleanup.policy=compact,delete", t.Name)
	}
	o.compacted = policy.Compacted

	var endless error
	if policy.Compacted && !policy.Deadline {
		endless = failf(exitConflict, "topic %s has no deadline for compaction, so erased values can stay indefinitely; to set one day, run: "+
			"sluice topic alter %s -c max.compaction.lag.ms=86400000", t.Name, shellArg(t.Name))
	}

	var mapper *keyforms.Mapper
	if o.text {
		var closeRegistry func()
		mapper, closeRegistry = e.keyMapper(t.Name)
		defer closeRegistry()
		e.sampleKeys(mapper, t.Client)
		if slices.ContainsFunc(o.keys, json.Valid) { // A broker reports no schemas of deleted topics.
			e.askRegistry(func(ctx context.Context, r *schemas.Registry) { _ = mapper.AddSubject(ctx, r) })
		}
	}
	check := &erasure.Check{Topic: t, Keys: erasure.NewKeys(o.keys, mapper)}
	if !o.check {
		if done, err := e.writeTombstones(ctx, check, o); !done || !o.wait {
			return cmp.Or(err, endless)
		}
	}
	remnants, err := e.awaitErasure(ctx, check, o, bound)
	if err != nil {
		return err
	}
	return e.reportErasure(check, o, remnants, endless)
}

// reportErasure prints the result of the last check. endless is the error for a topic without a deadline, or nil.
func (e *env) reportErasure(check *erasure.Check, o *topicErase, remnants []erasure.Remnant, endless error) error {
	rows := remnants
	oldVersions, kept := check.OldVersions()
	if kept && !o.acceptOldVersions {
		rows = append(slices.Clone(remnants), oldVersions)
	}
	if len(rows) > 0 || !isTable(o.form) {
		if err := showRemnants(e, o, o.form, rows); err != nil {
			return err
		}
	}
	e.say("%s", unseenCopies)
	switch {
	case slices.ContainsFunc(remnants, func(r erasure.Remnant) bool { return r.Key >= 0 || r.Passing() }):
		if endless != nil {
			return failf(exitFailed, "the erasure is not complete: %v", endless)
		}
		return failf(exitFailed, "the erasure is not complete")
	case len(remnants) > 0:
		return failf(exitUnreachable, "the erasure cannot be confirmed, because some places could not be searched")
	case kept && !o.acceptOldVersions:
		return failf(exitUnreachable, "the erasure cannot be confirmed, because old versions of objects are not searched; no value is stored elsewhere. "+
			"If the bucket keeps none, a rule has expired them, or they may stay, add --accept-old-versions")
	}

	exception := ""
	if kept {
		exception = ", except perhaps in old versions of objects"
	}
	e.say("no value of %s is stored in topic %s%s", count(int64(len(o.keys)), "key"), check.Name, exception)
	return nil
}

// reportNeverFound counts the keys that matched no record. That is normal after an erasure, but it fails for a key
// that has probably kept a line ending or a separator of its list.
func (e *env) reportNeverFound(check *erasure.Check, o *topicErase) error {
	missing := check.Keys.NeverFound()
	for _, i := range missing {
		name := o.names[i]
		trimmed := strings.TrimFunc(name, func(r rune) bool { return unicode.IsSpace(r) || r == '\uFEFF' })
		if o.text && trimmed != name {
			return usagef("key %q was not found, and begins or ends with white space; remove that, or pass the exact key with --key-format hex", name)
		}
	}
	if err := e.timed(check.Keys.CheckNeverFound); err != nil {
		return err
	}
	if len(missing) > 0 {
		e.say("found no record in topic %s for %d of %s, such as %q", check.Name, len(missing), count(int64(len(o.keys)), "key"), o.names[missing[0]])
	}
	return nil
}

func (e *env) writeTombstones(ctx context.Context, t *erasure.Check, o *topicErase) (done bool, err error) {
	tombstones, err := t.Tombstones(ctx)
	if err == nil {
		err = e.reportNeverFound(t, o)
	}
	if err != nil {
		return false, fmt.Errorf("nothing was written: %w", err)
	}

	var all []*kgo.Record
	var what []string
	for i, name := range o.names {
		n := len(what)
		for _, tombstone := range tombstones {
			if tombstone.Key != i {
				continue
			}
			r := tombstone.Record
			line := fmt.Sprintf("key %q in %s/%d", name, t.Name, r.Partition)
			if !slices.Equal(r.Key, o.keys[i]) {
				line += fmt.Sprintf(" (stored as %x)", r.Key)
			}
			what = append(what, line)
			all = append(all, r)
		}
		if len(what) == n {
			e.say("key %q needs no tombstone: it has no live value in topic %s", name, t.Name)
		}
	}
	if len(all) == 0 {
		return !o.dryRun, nil
	}
	if ok, err := e.confirm("erase", what, o.yes, o.dryRun); !ok {
		return false, err
	}
	if err := e.timed(func(ctx context.Context) error {
		return records.ProduceAll(ctx, t.Client, all, records.Delivery{})
	}); ops.KindOf(err) == ops.Denied {
		return false, fmt.Errorf("tombstones need the Write permission on topic %s: %w", t.Name, err)
	} else if err != nil {
		return false, err
	}
	e.say("wrote %s; the values stay until compaction, which --check confirms", count(int64(len(all)), "tombstone"))
	return true, nil
}

// awaitErasure checks once, or with --wait until nothing is left, someone must act, or the bound has passed. A busy
// topic always has removed records in the write-ahead log, so a single check waits for those if nothing else is left.
func (e *env) awaitErasure(ctx context.Context, check *erasure.Check, o *topicErase, bound time.Duration) ([]erasure.Remnant, error) {
	const walBound = 4 * time.Minute
	if !o.wait {
		bound = cmp.Or(bound, walBound)
	}
	began := e.now()
	counted := !o.check // writeTombstones has counted the keys.
	var shown []erasure.Remnant
	for {
		started := e.now()
		remnants, err := check.Run(ctx, e.now)
		if err == nil && !counted {
			counted = true
			err = e.reportNeverFound(check, o)
		}

		next := erasure.Pause(remnants, began, started, e.now())
		if bound > 0 {
			next = min(next, bound-e.now().Sub(began))
		}
		if next <= 0 || !o.waitsFor(remnants, err) {
			return remnants, err
		}
		if err != nil {
			e.say("the check will be repeated: %v", err)
		} else if !slices.EqualFunc(remnants, shown, samePlace) {
			shown = remnants
			e.showAwaited(o, remnants, next)
		}
		if !pause(ctx, next) {
			return nil, ctx.Err()
		}
	}
}

// waitsFor reports whether the result of a check is a reason to repeat it.
func (o *topicErase) waitsFor(remnants []erasure.Remnant, err error) bool {
	if err != nil {
		return o.wait && ops.KindOf(err) == ops.Unavailable
	}
	final := func(r erasure.Remnant) bool { return r.Live || r.NeedsAction || !o.wait && !r.Passing() }
	return len(remnants) > 0 && !slices.ContainsFunc(remnants, final)
}

func samePlace(a, b erasure.Remnant) bool {
	return a.Key == b.Key && a.Partition == b.Partition && a.Place == b.Place && a.Note == b.Note
}

// showAwaited uses stderr, so that stdout has only the result.
func (e *env) showAwaited(o *topicErase, remnants []erasure.Remnant, next time.Duration) {
	if e.quiet {
		return
	}
	e.say("waiting for %s; the next check is in %s", count(int64(len(remnants)), "place"), wording.ExactMillis(next.Round(time.Second).Milliseconds()))
	remnants = slices.Clone(remnants)
	for i, r := range remnants {
		if o.compacted && r.Key >= 0 && r.GoneByMs == 0 && r.Note == "" {
			remnants[i].Note = "only a deadline (max.compaction.lag.ms) bounds this wait"
		}
	}

	progress := *e
	progress.stdout = e.stderr
	_ = showRemnants(&progress, o, formTable, remnants) // A closed terminal does not end the wait.
}

// remnantRow is a row of `topic erase --check`. Key is null if any of the keys may be in that place.
type remnantRow struct {
	Key *string `json:"key"`
	erasure.Remnant
}

func showRemnants(e *env, o *topicErase, form string, remnants []erasure.Remnant) error {
	rows := make([]remnantRow, len(remnants))
	for i, r := range remnants {
		if rows[i].Remnant = r; r.Key >= 0 {
			rows[i].Key = &o.names[r.Key]
		}
	}
	goneBy := func(r remnantRow) string {
		at := time.UnixMilli(r.GoneByMs)
		switch {
		case r.Key != nil && !o.compacted && r.GoneByMs == 0:
			return "retention"
		case r.Live:
			return "never: no tombstone"
		case r.GoneByMs == 0:
			return "unknown"
		case at.Before(e.now()):
			return "overdue since " + at.UTC().Format(time.RFC3339)
		}
		return at.UTC().Format(time.RFC3339)
	}
	partition := func(r remnantRow) string {
		if r.Partition < 0 {
			return "(any)"
		}
		return fmt.Sprint(r.Partition)
	}
	return show(e, form, listing[remnantRow]{
		untruncated: true,
		name:        func(r remnantRow) string { return fmt.Sprint(r.Partition) },
		columns: []column[remnantRow]{
			{head: "KEY", cell: func(r remnantRow) string { return *cmp.Or(r.Key, new("(any)")) }},
			{head: "PARTITION", cell: partition},
			{head: "PLACE", cell: func(r remnantRow) string { return r.Place }},
			{head: "BROKERS", cell: func(r remnantRow) string { return cmp.Or(ids(r.Brokers), "-") }},
			{head: "GONE-BY", cell: goneBy},
			{head: "NOTE", cell: func(r remnantRow) string { return cmp.Or(r.Note, "-") }},
		},
	}, rows)
}
