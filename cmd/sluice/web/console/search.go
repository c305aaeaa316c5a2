package console

import (
	"bytes"
	"cmp"
	"encoding/json"
	"regexp"
	"strings"
	"sync/atomic"

	"github.com/sluicelog/sluice/cmd/sluice/ops/browse"
	"github.com/sluicelog/sluice/cmd/sluice/ops/decode"
	"github.com/sluicelog/sluice/cmd/sluice/ops/records"
	"github.com/sluicelog/sluice/cmd/sluice/ops/schemas"
	"github.com/sluicelog/sluice/cmd/sluice/ops/topics"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/selector"
)

// filterStart matches text that is meant as a filter, so that its syntax errors are reported.
var filterStart = regexp.MustCompile(`(?i)\w\(\s*'|^[\s(]*(not\b[\s(]*)*(` +
	`(key|value|timestamp|partition|offset)\s*([=<>!]|\s(like|in|is|between|not)\b)|(header|json|schema_json|field|key_field)\s*\()`)

// recordSearch matches records as the page shows them. It has either a filter or plain text.
type recordSearch struct {
	r      *request
	filter *selector.Filter
	reads  selector.Reads
	text   string
	// decoded is set once the filter has read decoded text where a view would read other bytes.
	decoded atomic.Bool
}

// recordSearch returns nil if the request has no search.
func (r *request) recordSearch() (*recordSearch, error) {
	text := strings.TrimSpace(r.get("filter"))
	if text == "" {
		return nil, nil
	}
	if len(text) > 2 && text[0] == '"' && strings.IndexByte(text[1:], '"') == len(text)-2 {
		return &recordSearch{r: r, text: text[1 : len(text)-1]}, nil
	}
	switch f, err := records.NewFilter(r.get("filter")); {
	case err == nil:
		return &recordSearch{r: r, filter: f.Filter, reads: f.Reads()}, nil
	case filterStart.MatchString(text):
		return nil, invalid("%v; to search for it as text, put it in double quotes", err)
	}
	return &recordSearch{r: r, text: text}, nil
}

// shown returns the JSON of a part that the page decodes, and otherwise its bytes. The error is that of a value only,
// because a binary key can look like a schema id.
func (s *recordSearch) shown(rec *batch.Record, part schemas.Part) (_ []byte, as decode.Format, err error) {
	if v, ok := s.r.groupRecord(rec.Key, rec.Value, part); ok {
		return []byte(v.Text), v.Format, nil
	}
	in := decode.Input{Part: part, Topic: s.r.topic(), Data: rec.Value}
	if part == schemas.Key {
		in.Data = rec.Key
	}
	for in.Header = range rec.HeaderValues(part.Header()) { // The last one counts.
	}
	if s.r.shownAs(part) != decode.Auto || !in.Framed() {
		return in.Data, decode.Auto, nil
	}
	switch v := s.r.decoder.DecodePart(decode.WithinScan(s.r.ctx), in, decode.Auto); {
	case v.Err == nil && v.Schema != "":
		return []byte(v.Text), v.Format, nil
	case part == schemas.Value:
		err = v.Err
	}
	return in.Data, decode.Auto, err
}

// matcher implements browse.Query.Matcher.
func (s *recordSearch) matcher(partition int32) browse.Matcher {
	if s.filter == nil {
		return s.textMatcher()
	}
	stored := &storedFields{schemas: s.r.decoder.Fields(s.r.ctx)}
	m := s.filter.Matcher(partition, stored)
	return func(rec *batch.Record) (bool, error) {
		stored.record = rec
		shown, keyAs, valueAs, undecodable := *rec, decode.Auto, decode.Auto, error(nil)
		if s.reads.Key {
			shown.Key, keyAs, _ = s.shown(rec, schemas.Key)
		}
		if s.reads.Value || s.reads.SchemaJSON {
			shown.Value, valueAs, undecodable = s.shown(rec, schemas.Value)
		}
		// schema_json() reads the JSON after a schema id in a view too.
		sameValue := valueAs == decode.Auto || bytes.Equal(shown.Value, rec.Value) || !s.reads.Value && valueAs == decode.JSON && rec.Value[0] == 0
		if !sameValue || keyAs != decode.Auto && !bytes.Equal(shown.Key, rec.Key) {
			s.decoded.Store(true)
		}
		matches, err := m.Decide(&shown)
		if matches {
			return true, nil
		}
		return false, cmp.Or(err, undecodable)
	}
}

func (s *recordSearch) textMatcher() browse.Matcher {
	wanted := []byte(strings.ToLower(s.text))
	contains := func(b []byte) bool {
		if bytes.Contains(bytes.ToLower(b), wanted) {
			return true
		}
		hasEscapes := bytes.Contains(b, []byte(`\u`)) || bytes.Contains(b, []byte(`\/`))
		return hasEscapes && bytes.Contains(bytes.ToLower(withoutEscapes(b)), wanted)
	}
	return func(rec *batch.Record) (_ bool, undecodable error) {
		for _, part := range []schemas.Part{schemas.Key, schemas.Value} {
			var b []byte
			if b, _, undecodable = s.shown(rec, part); s.r.shownAs(part) == decode.Hex {
				b = []byte(decode.Plain(b[:min(len(b), inFull.bytes)], decode.Hex).Text)
			}
			if contains(b) {
				return true, nil
			}
		}
		for name, value := range rec.AllHeaders() {
			if contains(name) || contains(value) {
				return true, nil
			}
		}
		return false, undecodable
	}
}

// jsonEscapes matches the escapes that JSON writers choose differently, and a backslash, whose successor begins no escape.
var jsonEscapes = regexp.MustCompile(`(\\u[0-9a-fA-F]{4})+|\\[\\/]`)

// withoutEscapes returns JSON as a person would type it: Python writes Müller as M\u00fcller, and PHP writes a/b as a\/b.
func withoutEscapes(b []byte) []byte {
	return jsonEscapes.ReplaceAllFunc(b, func(escapes []byte) []byte {
		var text string
		if err := json.Unmarshal([]byte(`"`+string(escapes)+`"`), &text); err != nil {
			return escapes
		}
		return []byte(text)
	})
}

// storedFields makes field() and key_field() read the stored record, while the rest of a filter reads the decoded one.
type storedFields struct {
	schemas selector.Schemas
	record  *batch.Record
}

// Reader implements selector.Schemas.
func (f *storedFields) Reader(path *selector.FieldPath) selector.FieldReader {
	return storedReader{f, f.schemas.Reader(path)}
}

type storedReader struct {
	fields *storedFields
	reader selector.FieldReader
}

// Read implements selector.FieldReader.
func (r storedReader) Read(*batch.Record) (selector.FieldValue, error) {
	return r.reader.Read(r.fields.record)
}

// describe adds the outcome of the search to a list of records and its page.
func (s *recordSearch) describe(p *page, list *recordList, found *browse.Page, mayHaveView bool) {
	list.Status += " of " + count(found.Scanned) + " scanned"
	list.Empty = empty{"No matches", "Text goes in single quotes. field('$.path') reads a field of an Avro, Protobuf or JSON Schema record."}
	switch {
	case s.filter == nil:
		list.Empty.Text = "No key, value or header contains “" + shorten(s.text, previewBytes) + "”. It is not a filter, so it was searched as text."
	case !mayHaveView || len(s.r.changes(link{})) == 0:
	case s.decoded.Load():
		p.add(notice{info, "This search cannot be saved as a view.",
			"It reads decoded text, and a view reads the stored bytes. Use field('$.path') or key_field('$.path') for a view."})
	default:
		list.Actions = append(list.Actions, to("Save as view", address(topicURL(s.r.topic())+"/view", "filter", s.filter.String())))
		if inKey, inValue := s.filter.SchemaFields(); inKey || inValue {
			if objection := topics.ViewObjection(s.r.ctx, s.r.client, s.r.topic(), s.filter.String()); objection != "" {
				p.add(notice{warn, "A view with this filter would be rejected.", shorten(objection, 500)})
			}
		}
	}
	if u := found.Undecided; u.Records > 0 {
		p.add(notice{warn, plural(u.Records, "record") + " could not be decoded, and may match.", sentence(shorten(u.First.Error(), 500))})
	}
}
