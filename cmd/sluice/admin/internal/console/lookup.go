package console

import (
	"cmp"
	"fmt"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/internal/service/browse"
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
	default:
		list.Empty = empty{"No such record", "Every partition was searched completely."}
	}
	return p.add(list), nil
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
