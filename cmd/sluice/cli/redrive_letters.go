package cli

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/cli/internal/recordjson"
	"github.com/sluicelog/sluice/cmd/sluice/ops/queues"
	"github.com/sluicelog/sluice/cmd/sluice/ops/redrive"
)

// defaultLetters is the length of a list without -n.
const defaultLetters = 100

type letterRow struct {
	redrive.Letter
	Key           *string `json:"key"`
	KeyEncoding   string  `json:"key_encoding,omitempty"`
	Value         *string `json:"value"`
	ValueEncoding string  `json:"value_encoding,omitempty"`
}

var letterListing = listing[letterRow]{
	name: func(l letterRow) string { return fmt.Sprintf("%d@%d", l.Partition, l.Offset) },
	columns: []column[letterRow]{
		{head: "PARTITION", cell: func(l letterRow) string { return strconv.Itoa(int(l.Partition)) }},
		{head: "OFFSET", cell: func(l letterRow) string { return strconv.FormatInt(l.Offset, 10) }},
		{head: "TIME", cell: func(l letterRow) string { return l.Time.Format(time.RFC3339) }},
		{head: "ORIGIN", cell: func(l letterRow) string { return l.Origin }},
		{head: "GROUP", cell: func(l letterRow) string { return l.Group }, wide: true},
		{head: "DELIVERIES", cell: func(l letterRow) string { return l.Deliveries }},
		{head: "REASON", cell: func(l letterRow) string { return cmp.Or(l.WorkerError, l.Reason) }},
		{head: "KEY", cell: func(l letterRow) string { return textOrDash(l.Key) }},
		{head: "VALUE", cell: func(l letterRow) string { return textOrDash(l.Value) }},
	},
}

func textOrDash(s *string) string {
	if s == nil {
		return "-"
	}
	return *s
}

func (e *env) listLetters(ctx context.Context, c *client, o redrive.Options, form string) error {
	limit, more := o.Limit, false
	if limit == 0 {
		limit = defaultLetters
	}

	// Only a table on a terminal is decoded, because a script may read any other output. The decoder's notes would name flags
	// that this command lacks.
	shown := (form == formTable || form == formWide) && isTerminal(e.stdout)
	decoder := recordDecoder{e: e, automatic: shown, keep: true, atTerminal: shown, told: true, toldOfGuess: true}
	defer decoder.close()

	var rows []letterRow
	err := queues.Letters(ctx, c.service(), o, 0, 0, func(l redrive.Letter) bool {
		if more = int64(len(rows)) == limit; more {
			return false
		}
		record := originalOf(l, o.Topic)
		_ = decoder.decode(record) // An automatic decoder never fails.

		var row letterRow
		row.Key, row.KeyEncoding = recordjson.Text(record.Key)
		row.Value, row.ValueEncoding = recordjson.Text(record.Value)
		l.Key, l.Value, l.Headers = nil, nil, nil
		row.Letter = l
		rows = append(rows, row)
		return true
	})
	if err != nil {
		return err
	}
	if err = show(e, form, letterListing, rows); more {
		e.say("more dead letters are pending; raise -n to list them")
	}
	return err
}

// originalOf returns a dead letter's record at its origin, because the schema's subject is named after that topic.
func originalOf(l redrive.Letter, letterTopic string) *kgo.Record {
	r := &kgo.Record{Key: l.Key, Value: l.Value, Headers: l.Headers}
	topic, position, _ := strings.Cut(l.Origin, "/")
	r.Topic = topic
	if _, err := fmt.Sscanf(position, "%d@%d", &r.Partition, &r.Offset); err != nil || topic == "" {
		r.Topic = letterTopic
		r.Partition = l.Partition
		r.Offset = l.Offset
	}
	return r
}

// discardLetters discards only what it has counted for the confirmation.
func (e *env) discardLetters(ctx context.Context, c *client, o redrive.Options, queue string, yes bool) error {
	preview := o
	preview.DryRun = true
	planned, err := queues.Redrive(ctx, c.service(), preview)
	if err != nil {
		return err
	}
	if planned.Discarded == 0 {
		e.sayNoLetters(o)
		return nil
	}
	if warning := planned.GroupsWarning(queue); warning != "" {
		e.warn("%s", warning)
	}
	if ok, err := e.confirm("discard", []string{count(planned.Discarded, "dead letter") + " of " + o.Topic}, yes, o.DryRun); !ok {
		return err
	}
	result, err := queues.Redrive(ctx, c.service(), o.LimitedTo(&planned))
	e.say("discarded %s", count(result.Discarded, "dead letter"))
	return err
}

func (e *env) sayNoLetters(o redrive.Options) {
	if o.Match != nil || o.Offsets != nil {
		e.say("no pending dead letter of %s is selected", o.Topic)
	} else {
		e.say("%s has no new dead letters", o.Topic)
	}
}
