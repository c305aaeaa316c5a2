package console

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/browse"
	"github.com/sluicelog/sluice/cmd/sluice/ops/queues"
	"github.com/sluicelog/sluice/cmd/sluice/ops/redrive"
	"github.com/sluicelog/sluice/cmd/sluice/ops/schemas"
	"github.com/sluicelog/sluice/kafkaproto/ask"
)

// maxRedrive keeps a redrive within the time of one request.
const maxRedrive = 10_000

const maxReasonBytes = 400

// letterState is the progress in a dead-letter topic, or the reason why it is unknown.
type letterState struct {
	topic    string
	progress []redrive.Progress
	err      error
}

func readLetterState(r *request, topic string) letterState {
	s := letterState{topic: topic}
	if topic != "" {
		ctx, cancel := ops.Optional(r.ctx)
		defer cancel()
		s.progress, s.err = queues.Progress(ctx, r.client, topic)
	}
	return s
}

func (s letterState) stat() stat {
	pending := stat{Label: "Pending dead letters", Value: absent, Note: "no dead-letter topic"}
	if s.err != nil {
		pending.Note = shorten(errorText(s.err), previewBytes)
	} else if s.topic != "" {
		n := queues.Pending(s.progress)
		pending.Value, pending.Note, pending.Tone = count(n), "neither redriven nor discarded", warn.when(n > 0)
	}
	return pending
}

// of returns the state of a dead letter. One that arrived after the progress was read is pending.
func (s letterState) of(l redrive.Letter) (b badge, pending bool) {
	if s.err != nil || int(l.Partition) >= len(s.progress) {
		return badge{"Unknown", neutral}, false
	}
	if p := s.progress[l.Partition]; l.Offset < p.End && !p.Pending().Has(l.Offset) {
		return badge{"Redriven or discarded", neutral}, false // The progress does not record which.
	}
	return badge{"Pending", warn}, true
}

func letterTable(title string) *table {
	return newTable(title, "Offset and time (UTC)", "Key", "Value", "Error", "Origin and group", "")
}

// addLetter links to the dialogs if the dead letter is pending.
func addLetter(r *request, t *table, s letterState, l redrive.Letter, state badge, pending bool) {
	partition, offset := digits(l.Partition), digits(l.Offset)
	position := cell{Text: offset, URL: address(topicURL(s.topic)+"/record", "partition", partition, "offset", offset), Badges: []badge{state}}
	if position.Note = timestamp(l.Time.UnixMilli()); len(s.progress) != 1 {
		position.Text += " in partition " + partition
	}
	var actions []link
	if pending {
		only := []string{"name", r.get("name"), "partition", partition, "offsets", offset, "origins", r.get("origins")}
		actions = r.changes(to("Redrive", address("/queues/redrive", only...)), to("Discard", address("/queues/discard", only...)).as(danger))
	}
	about := fmt.Sprintf("%.100s, delivery %.10s", l.Group, l.Deliveries)
	reason := shorten(cmp.Or(l.WorkerError, l.Reason, absent), maxReasonBytes)
	rec := &ask.Record{Key: l.Key, Value: l.Value}
	t.add(position, code(r.payload(rec, schemas.Key, inList).Preview), code(r.payload(rec, schemas.Value, inList).Preview),
		long(reason), long(shorten(l.Origin, previewBytes)).noting(about), actionCell(actions))
}

func latestLetters(r *request, s letterState) block {
	found, err := browse.Read(r.ctx, r.client, browse.Query{Topic: s.topic, NewestFirst: true, Limit: 10, ScanFor: time.Second})
	if err != nil {
		return notice{warn, "Dead letters are not available.", errorText(err)}
	}
	t := letterTable("Latest dead letters in " + s.topic)
	t.Actions = []link{to("Choose pending", address("/queues/letters", "name", r.get("name"))), to("Browse all", topicURL(s.topic))}
	t.Empty = empty{"No dead letters", "Records appear here when they are rejected or reach the delivery limit."}
	for _, rec := range found.Records {
		stored := &kgo.Record{
			Partition: rec.ID.Partition, Offset: int64(rec.ID.Offset), Timestamp: time.UnixMilli(rec.Timestamp), Key: rec.Key, Value: rec.Value,
		}
		for _, h := range rec.Headers {
			stored.Headers = append(stored.Headers, kgo.RecordHeader{Key: h.Key, Value: h.Value})
		}
		l := redrive.LetterOf(stored)
		state, pending := s.of(l)
		addLetter(r, t, s, l, state, pending)
	}
	return t
}

func requireDeadLetterTopic(r *request) (string, error) {
	topic, err := deadLetterTopic(r)
	if topic == "" {
		return "", cmp.Or(err, ops.Errorf(ops.NotFound, "group %q has no dead-letter topic", r.get("name")))
	}
	return topic, nil
}

// chosenLetters returns the options for the dead letters that the request selects.
func chosenLetters(r *request, topic string) (redrive.Options, error) {
	o := redrive.Options{Topic: topic, Origins: strings.FieldsFunc(r.get("origins"), func(c rune) bool { return c == ',' || c == ' ' })}
	choice := queues.Choice{Offsets: strings.TrimSpace(r.get("offsets")), Filter: strings.TrimSpace(r.get("filter"))}
	partition, err := r.integer("partition", -1, 0, math.MaxInt32)
	if err != nil {
		return o, err
	}
	if partition >= 0 {
		choice.Partition = new(int32(partition))
	}
	o.Selection, err = choice.Selection(r.ctx, r.client, topic)
	return o, err
}

func pendingLetters(r *request) (*page, error) {
	topic, err := requireDeadLetterTopic(r)
	if err != nil {
		return nil, err
	}
	p := &page{Title: "Pending dead letters", Crumbs: []link{to("Queues", "/queues"), to(r.get("name"), queueURL(r.get("name")))}}
	p.Toolbar = r.toolbar("Choose", []field{
		{Name: "name", Type: hidden}, {Name: "filter", Label: "Filter", Example: "header('region') = 'eu'", Mono: true, Wide: true},
		{Name: "partition", Label: "Partition", Type: numeric}, {Name: "offsets", Label: "Offsets", Example: "3,7,10:20"},
		{Name: "origins", Label: "Trusted origins", Example: "Topics of older dead letters"},
	})
	o, err := chosenLetters(r, topic)
	partition, partitionErr := r.integer("from-partition", 0, 0, math.MaxInt32)
	offset, offsetErr := r.integer("from-offset", 0, 0, math.MaxInt64)
	if err = cmp.Or(err, partitionErr, offsetErr); err != nil {
		return p, err
	}
	s, t := readLetterState(r, topic), letterTable("In "+topic)
	t.Empty = empty{"No pending dead letters", "None of the chosen dead letters is waiting for a redrive."}
	if r.has("from-offset") {
		t.Pages = []link{to("First", r.with("from-partition", "", "from-offset", ""))}
	}
	var shown []redrive.Letter
	err = queues.Letters(r.ctx, r.client, o, int32(partition), offset, func(l redrive.Letter) bool {
		if len(shown) == pageSize {
			t.Pages = append(t.Pages, to("Next", r.with("from-partition", digits(l.Partition), "from-offset", digits(l.Offset))))
			return false
		}
		l.Key, l.Value = bytes.Clone(l.Key[:min(len(l.Key), inList.bytes)]), bytes.Clone(l.Value[:min(len(l.Value), inList.bytes)])
		l.Headers = nil // They would hold on to the fetch response.
		shown = append(shown, l)
		return true
	})
	if err != nil {
		return p, err
	}
	for _, l := range shown {
		addLetter(r, t, s, l, badge{"Pending", warn}, true)
	}
	t.Footer = count(len(shown)) + " shown; " + s.stat().Value + " pending in all"
	if len(shown) > 0 {
		p.Toolbar.Actions = r.changes(to("Redrive chosen", "/queues/redrive"), to("Discard chosen", "/queues/discard").as(danger))
	}
	return p.add(t), nil
}

func redriveQueue(r *request) (*dialog, error) {
	return letterDialog(r, "Redrive dead letters", false)
}

func discardLetters(r *request) (*dialog, error) {
	return letterDialog(r, "Discard dead letters", true)
}

func letterDialog(r *request, title string, discard bool) (*dialog, error) {
	topic, err := requireDeadLetterTopic(r)
	if err != nil {
		return nil, err
	}
	o, err := chosenLetters(r, topic)
	if err != nil {
		return nil, err
	}
	o.Discard = discard
	var about []string
	for _, name := range []string{"partition", "offsets", "filter", "origins"} {
		if r.has(name) {
			about = append(about, name+" "+shorten(r.get(name), previewBytes))
		}
	}
	return &dialog{
		title: title, about: "Chosen: " + cmp.Or(strings.Join(about, ", "), "all that are pending"),
		back: to(r.get("name"), queueURL(r.get("name"))), plan: func() (*change, error) { return planLetters(r, o) },
	}, nil
}

// planLetters confirms only the dead letters that existed at the preview.
func planLetters(r *request, o redrive.Options) (_ *change, err error) {
	var planned redrive.Result
	if !r.confirmed() {
		preview := o
		preview.Limit, preview.DryRun = maxRedrive, true
		if planned, err = queues.Redrive(r.ctx, r.client, preview); errors.Is(err, redrive.ErrUnrecoverable) {
			err = fmt.Errorf("%w; discard it, or choose other dead letters", err)
		} else if errors.Is(err, redrive.ErrNoDestination) {
			err = fmt.Errorf("%w; choose other dead letters, or send it to an existing topic with sluice redrive --to", err)
		} else if errors.As(err, new(*redrive.UntrustedError)) {
			err = fmt.Errorf("%w; under Choose pending, check it, then enter that topic in Trusted origins or discard it", err)
		}
		if err != nil {
			return nil, err
		}
	}
	c := &change{}
	shown, err := pin(r, c, planned)
	total := shown.Total()
	if total <= 0 || err != nil {
		return nil, cmp.Or(err, ops.Errorf(ops.NotFound, "none of the chosen dead letters of topic %s is pending", o.Topic))
	}
	c.warning = "This discards " + plural(total, "dead letter") + " of " + o.Topic + ". Their records are not delivered again."
	if !o.Discard {
		c.warning = "This produces " + plural(total, "record") + " from " + o.Topic + " again. Every group that reads a destination receives them."
		c.effect = []block{redriveTable(shown.Records)}
	}
	if warning := shown.GroupsWarning(r.get("name")); warning != "" {
		c.warning += " " + sentence(warning)
	}
	if total == maxRedrive {
		c.warning += " Repeat it for further dead letters, or use sluice redrive."
	}

	o = o.LimitedTo(&shown)
	o.Limit = min(o.Limit, maxRedrive)
	c.apply = func() error {
		result, err := queues.Redrive(r.ctx, r.client, o)
		c.done = "Redrove " + plural(result.Total(), "record") + "."
		if o.Discard {
			c.done = "Discarded " + plural(result.Total(), "dead letter") + "."
		}
		return err
	}
	return c, nil
}

func redriveTable(byTopic map[string]int64) *table {
	t := newTable("", "Destination", "Records")
	for _, topic := range slices.Sorted(maps.Keys(byTopic)) {
		t.add(long(topic), number(count(byTopic[topic])))
	}
	return t
}
