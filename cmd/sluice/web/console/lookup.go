package console

import (
	"bytes"
	"cmp"
	"fmt"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/ops/browse"
	"github.com/sluicelog/sluice/cmd/sluice/ops/keyforms"
	"github.com/sluicelog/sluice/cmd/sluice/ops/schemas"
	"github.com/sluicelog/sluice/kafkaproto/ask"
)

func lookUp(r *request) (*page, error) {
	p, d, err := topicPage(r)
	if err != nil {
		return nil, err
	}
	if d.ViewOf != "" {
		return p.add(empty{"A view has no key lookup", "Look the key up in the source topic, or use the filter key = '…' on the Records tab."}), nil
	}
	p.Toolbar = r.toolbar("Look up", []field{
		{Name: "key", Label: "Key", Wide: true, Mono: true, Required: true}, encodingField("encoding", "Encoding", ask.Text),
	}, append(formatFields(),
		field{Name: "header", Label: "Match a header instead", Example: "trace-id"}, uncommittedField("Include open and aborted transactions"),
	)...)
	if !r.has("key") {
		return p.add(empty{"Find a key and its history", "The brokers search all partitions and return every version, newest first."}), nil
	}
	q := ask.Query{Topic: d.Name, Limit: pageSize, Next: r.get("cursor"), Uncommitted: r.has("uncommitted")}
	if q.Value, err = r.encoded("key", r.get("key"), "encoding"); err != nil {
		return p, err
	}
	if r.has("header") {
		q.Field = ask.FieldHeader + r.get("header")
	}
	start := time.Now()
	answer, err := ask.New(r.client.Client).Ask(r.ctx, q) // One step, which the brokers bound in time and size.
	if err != nil {
		return p, err
	}
	textKey := !r.has("header") && cmp.Or(r.get("encoding"), string(ask.Text)) == string(ask.Text)
	if textKey && q.Next == "" && (len(answer.Records) == 0 || keyforms.IsStructured(q.Value)) {
		if answer, err = lookUpForms(r, p, q, answer); err != nil {
			return p, err
		}
	}
	took := time.Since(start)
	found := make([]browse.Record, len(answer.Records))
	for i, rec := range answer.Records {
		found[i].Record = rec
	}
	if r.has("download") {
		return export(r, found)
	}
	list := &recordList{
		Title: "History", Rows: r.recordRows(found, inList), Footer: lookupCost(answer), Actions: []link{to("Export", r.with("download", "on"))},
		Status: plural(len(found), "version") + " in " + duration(max(took.Milliseconds(), 1)), Empty: empty{Title: "No records on this page"},
	}
	list.linkNext(r, answer.Next)
	switch err := cmp.Or(answer.Skipped(), answer.Undecided()); {
	case err != nil:
		p.add(notice{warn, "The result may be incomplete.", errorText(err)})
	case answer.Unfinished:
		p.add(notice{info, "The search is not finished.", "The next page continues it. Set index.keys on the topic to avoid scans."})
	case q.Next != "":
	case len(found) > 0:
		list.Rows[0].Open = true
		list.Rows[0].Badges = append(list.Rows[0].Badges, badge{"latest", good})
		if !r.has("header") {
			p.add(tombstoneNotices(r, &found[0].Record)...)
		}
	default:
		list.Empty = empty{"No such record", "Every partition was searched completely."}
	}
	return p.add(list), nil
}

// lookUpForms extends the answer for a text to the keys with a schema that are shown as that text.
func lookUpForms(r *request, p *page, q ask.Query, plain *ask.Answer) (*ask.Answer, error) {
	registry := r.decoder.Registry()
	if registry == nil {
		return plain, nil
	}
	mapper := keyforms.Mapper{Topic: q.Topic, Registry: func() (*schemas.Registry, error) { return registry, nil }}
	if !mapper.MayMap(r.ctx, q.Value) {
		return plain, nil
	}
	mapper.Sample(r.ctx, r.client)
	forms, err := mapper.LookupForms(q.Value)
	if err != nil {
		p.add(notice{warn, "The key may be stored in another form.", "The topic's keys have a schema. Open a record and follow its Key history."})
	}
	if len(forms) == 1 {
		return plain, nil
	}

	hasMore := false
	whole, err := keyforms.Find(q, forms, func(q ask.Query) (a *ask.Answer, err error) {
		a = plain
		if !bytes.Equal(q.Value, forms[0]) {
			a, err = ask.New(r.client.Client).Ask(r.ctx, q)
		}
		hasMore = hasMore || err == nil && a.Next != ""
		return a, err
	})
	if hasMore {
		p.add(notice{info, "There may be older versions.", "A key with a schema has one page. Open a record and follow its Key history."})
	}
	return whole, err
}

func lookupCost(a *ask.Answer) string {
	var indexed, scanned int64
	for _, p := range a.Partitions {
		for _, r := range p.Indexed {
			indexed += int64(r.To - r.From)
		}
		for _, r := range p.Scanned {
			scanned += int64(r.To - r.From)
		}
	}
	return fmt.Sprintf("Searched %s: %s by index, %s by scan.", plural(len(a.Partitions), "partition"), plural(indexed, "offset"), count(scanned))
}
