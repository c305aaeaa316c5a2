package keyforms

import (
	"cmp"
	"context"
	"encoding/json"
	"encoding/json/jsontext"
	"slices"

	"github.com/sluicelog/sluice/kafkaproto/ask"
)

// MayMap reports whether a text can have other forms. It spares a missing word the sample, which can be a download from
// object storage: a word has a schema only as a string, which only the topic's own subject can hold.
func (m *Mapper) MayMap(ctx context.Context, text []byte) bool {
	if json.Valid(text) {
		return true
	}
	registry, err := m.Registry()
	if err != nil {
		return false
	}

	has, err := registry.HasSubject(ctx, m.Topic+"-key")
	return has || err != nil
}

// LookupForms is Forms for a search, which changes nothing and may therefore guess: a text that has a schema only as a
// JSON string needs no quotes.
func (m *Mapper) LookupForms(text []byte) ([][]byte, error) {
	if m.CheckQuotes(text) != nil {
		quoted, err := jsontext.AppendQuote(nil, text)
		if err != nil {
			return [][]byte{text}, nil // It is not UTF-8, so no schema has it as a string.
		}
		forms, err := m.Forms(quoted)
		forms[0] = text
		return forms, err
	}

	if !json.Valid(text) {
		return [][]byte{text}, nil
	}
	return m.Forms(text)
}

// Find runs a lookup for each form of a key, and merges the records, newest first. With q.Latest it keeps one. The
// result has no cursor, because each form has its own.
func Find(q ask.Query, forms [][]byte, find func(ask.Query) (*ask.Answer, error)) (*ask.Answer, error) {
	var merged []ask.Record
	var undecided []ask.Partition
	unfinished := false
	whole, err := ask.Collect(ask.Query{}, func(yield func(*ask.Answer, error) bool) {
		for _, form := range forms {
			q.Value = form
			a, err := find(q)
			if err == nil {
				merged = merge(merged, a.Records)
				unfinished = unfinished || a.Unfinished
				undecided = append(undecided, slices.DeleteFunc(slices.Clone(a.Partitions), func(p ask.Partition) bool { return p.Undecided == nil })...)
			}
			if !yield(a, err) {
				return
			}
		}
	})
	if err != nil {
		return nil, err
	}

	for _, p := range undecided { // Collect keeps only those of the first answer.
		i := slices.IndexFunc(whole.Partitions, func(other ask.Partition) bool { return other.Partition == p.Partition })
		whole.Partitions[i].Undecided = p.Undecided
	}
	if q.Latest {
		merged = merged[:min(len(merged), 1)]
	}
	whole.Records = merged
	whole.Next = ""
	whole.Unfinished = unfinished
	whole.SetComplete()
	return whole, nil
}

// merge joins two histories. Within a partition the highest offset is the newest, and between partitions the latest timestamp.
func merge(a, b []ask.Record) []ask.Record {
	merged := make([]ask.Record, 0, len(a)+len(b))
	for len(a) > 0 && len(b) > 0 {
		order := cmp.Compare(a[0].Timestamp, b[0].Timestamp)
		if a[0].ID.Partition == b[0].ID.Partition {
			order = cmp.Compare(a[0].ID.Offset, b[0].ID.Offset)
		}
		if order < 0 {
			a, b = b, a
		}
		merged = append(merged, a[0])
		a = a[1:]
	}
	return append(append(merged, a...), b...)
}
