package console

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/ops/browse"
	"github.com/sluicelog/sluice/cmd/sluice/ops/decode"
	"github.com/sluicelog/sluice/cmd/sluice/ops/schemas"
	"github.com/sluicelog/sluice/cmd/sluice/ops/topics"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/ask"
)

const previewBytes = 200

// detail limits how much of a record is shown.
type detail struct{ bytes, headers int }

var (
	inList = detail{8 << 10, 20}
	inFull = detail{1 << 20, 1000}
)

type recordList struct {
	Title, Status, Footer string
	Rows                  []recordRow
	Empty                 empty
	Actions, Pages        []link
	TailURL, After        string
	Offline               string // lists the partitions without a leader
}

type recordRow struct {
	Time, Partition, Offset string
	Key, Value              payload
	Badges                  []badge
	Headers                 []pair
	HeaderCount             string
	Actions                 []link
	Open                    bool
}

type payload struct {
	Text, Preview, About, Problem string
	Null, JSON                    bool
	format                        badge // if the bytes name a schema
}

var schemaFormats = map[decode.Format]string{decode.Avro: "Avro", decode.Protobuf: "Protobuf", decode.JSON: "JSON Schema"}

// formatFields choose the decoder of each column.
func formatFields() []field {
	formats := []choice{{string(decode.Auto), "Automatic"}, {string(decode.Text), "Text"}, {string(decode.Hex), "Hex"}}
	return []field{{Name: "keys", Label: "Show keys as", Choices: formats}, {Name: "values", Label: "Show values as", Choices: formats}}
}

// shownAs returns the choice of formatFields for a part.
func (r *request) shownAs(part schemas.Part) decode.Format {
	return decode.Format(r.get(string(part) + "s"))
}

// groupRecord decodes a part of a record, if the request shows __consumer_offsets.
func (r *request) groupRecord(key, value []byte, part schemas.Part) (decode.Value, bool) {
	if r.topic() != meta.ConsumerOffsets || r.shownAs(part) != decode.Auto {
		return decode.Value{}, false
	}
	return decode.GroupRecord(key, value, part)
}

func (r *request) payload(rec *ask.Record, part schemas.Part, limit detail) payload {
	in := r.inputOf(rec, part)
	b := in.Data
	if b == nil {
		return payload{Null: true, About: "null"}
	}
	in.Data = b[:min(len(b), 2*inFull.bytes)]
	v, internal := r.groupRecord(rec.Key, rec.Value, part)
	if !internal {
		v = r.decoder.DecodePart(r.ctx, in, r.shownAs(part))
	}
	p := payload{
		Text: shorten(v.Text, limit.bytes), Preview: shorten(v.Text, previewBytes), About: string(v.Format) + " · " + size(int64(len(b))),
		JSON: v.IsJSON() && len(v.Text) <= limit.bytes,
	}
	if v.Err != nil {
		p.Problem = sentence(shorten(v.Err.Error(), 500))
		p.format = badge{"undecodable", warn}
	} else if v.Schema != "" {
		p.About += " · schema " + v.Schema
		p.format = badge{schemaFormats[v.Format], info}
	}
	if len(v.Text) > limit.bytes {
		p.About += " · truncated; open or download the record for more"
	}
	return p
}

func (r *request) recordRows(all []browse.Record, limit detail) []recordRow {
	rows := make([]recordRow, len(all))
	for i := range all {
		if errors.Is(r.ctx.Err(), context.Canceled) {
			break
		}
		rec := &all[i]
		row := recordRow{
			Time: timestamp(rec.Timestamp), Partition: digits(rec.ID.Partition), Offset: digits(rec.ID.Offset),
			Key: r.payload(&rec.Record, schemas.Key, limit), Value: r.payload(&rec.Record, schemas.Value, limit),
			Actions: r.recordActions(rec), HeaderCount: count(len(rec.Headers)),
		}
		if len(rec.Headers) > limit.headers {
			row.HeaderCount = "first " + count(limit.headers) + " of " + row.HeaderCount
		}
		for _, h := range rec.Headers[:min(len(rec.Headers), limit.headers)] {
			const most = 1 << 10
			value := shorten(decode.Plain(h.Value[:min(len(h.Value), inFull.bytes)], decode.Auto).Text, max(most, limit.bytes/len(rec.Headers)))
			if h.Value == nil {
				value = "(null)"
			}
			row.Headers = append(row.Headers, pair{shorten(h.Key, most), value})
		}
		if rec.Marker != "" {
			row.Badges, row.Key.Preview, row.Value.Preview = []badge{{strings.ToLower(rec.Marker) + " marker", neutral}}, "", ""
		} else if rec.Value == nil {
			row.Badges = []badge{{"tombstone", warn}}
		}
		rows[i] = row
	}
	markFormats(rows)
	return rows
}

// markFormats names the format of each value, if any of them has a schema.
func markFormats(rows []recordRow) {
	if !slices.ContainsFunc(rows, func(row recordRow) bool { return row.Value.format != badge{} }) {
		return
	}
	for i, row := range rows {
		if len(row.Badges) == 0 {
			rows[i].Badges = []badge{cmp.Or(row.Value.format, badge{"no schema", warn})}
		}
	}
}

func (r *request) recordActions(rec *browse.Record) []link {
	base, partition, offset := topicURL(rec.Topic), digits(rec.ID.Partition), digits(rec.ID.Offset)
	permalink := address(base+"/record", "partition", partition, "offset", offset)
	links := []link{to("Permalink", permalink)}
	if rec.Marker != "" {
		return links
	}
	if n := len(rec.Key); n > 0 && n <= 1<<10 && r.hasKeyLookup(rec.Topic) {
		key, encoding := editable(rec.Key, "\r\n")
		links = append(links, to("Key history", address(base+"/lookup", "key", key, "encoding", string(encoding))))
	}
	if rec.Value != nil {
		links = append(links, to("Download value", permalink+"&download=on"))
	}
	if r.offers(rec.Topic, topics.Writing) {
		links = append(links, to("Produce again", address(base+"/produce", "source", partition, "offset", offset)))
	}
	return links
}

// editable returns bytes as text that a form field preserves. The field would alter the characters in unsafe.
func editable(b []byte, unsafe string) (string, ask.Encoding) {
	if decode.Plain(b, decode.Auto).Format == decode.Hex || bytes.ContainsAny(b, unsafe) {
		return hex.EncodeToString(b), ask.Hex
	}
	return string(b), ask.Text
}

func encodingField(name, label string, value ask.Encoding) field {
	f := field{Name: name, Label: label, Value: string(value)}
	for _, e := range ask.Encodings {
		f.Choices = append(f.Choices, choice{string(e), string(e)})
	}
	return f
}

// encoded converts text by the encoding that a field selects.
func (r *request) encoded(subject, text, encodingField string) (b []byte, err error) {
	encoding, err := ask.ParseEncoding(r.get(encodingField))
	if encoding == ask.Hex {
		text = strings.Join(strings.Fields(text), "")
	}
	if err == nil {
		b, err = encoding.Decode(text)
	}
	if err != nil {
		return nil, invalid("%s: %v", subject, err)
	}
	return append([]byte{}, b...), nil
}
