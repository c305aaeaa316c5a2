package console

import (
	"bytes"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/decode"
	"github.com/sluicelog/sluice/cmd/sluice/ops/schemas"
	"github.com/sluicelog/sluice/kafkaproto/ask"
)

// schemaEncoding starts the encodings that convert JSON with a schema. The rest is a schemas.Choice.Schema.
const schemaEncoding = "schema:"

// offerSchemas adds the schemas of a part to the fields for its text and encoding, and selects one by default. It
// returns the field for a Protobuf message, if that applies.
func offerSchemas(r *request, d *draft, part schemas.Part, text, encoding *field) (message []field) {
	offer := func(id, label string, isProtobuf bool) {
		encoding.Value = schemaEncoding + "id:" + id
		if encoding.Choices[0].Value != encoding.Value {
			encoding.Choices = append([]choice{{encoding.Value, label}}, encoding.Choices...)
		}
		if isProtobuf {
			message = []field{{Name: string(part) + "-message", Label: "Protobuf message of the " + string(part), Example: "The first one"}}
		}
	}
	plain := encoding.Value
	latest, err := r.decoder.Registry().Version(r.ctx, part.Subject(r.topic()), schemas.Latest)
	switch {
	case err == nil:
		offer(digits(latest.ID), formatName(latest.Schema)+" v"+digits(latest.Number), latest.Format() == schemas.Protobuf)
		text.Help = "The topic uses " + latest.Label() + ". Enter JSON to encode with it. Deserializers fail on other encodings."
	case ops.KindOf(err) != ops.NotFound:
		text.Help = "The topic may have a schema, but it is not available: " + shorten(errorText(err), previewBytes)
	}
	in := r.inputOf(&d.source, part)
	if in.Data == nil {
		return message
	}
	// A copy keeps its bytes, unless its JSON gives the same ones again.
	encoding.Value = plain
	if id := decode.SchemaID(in.Data); id != 0 && in.Header == nil {
		v, again := r.decoder.DecodePart(r.ctx, in, decode.Auto), new(kgo.Record)
		*part.Of(again) = []byte(v.Text)
		e, err := r.decoder.Registry().Encoder(r.ctx, r.topic(), schemas.Choice{Part: part, Schema: "id:" + digits(id)})
		if v.Err == nil && err == nil && e.Encode(r.ctx, again) == nil && bytes.Equal(*part.Of(again), in.Data) {
			offer(digits(id), "Schema "+digits(id), v.Format == decode.Protobuf)
			text.Value = v.Text
		}
	}
	return message
}

// schemaChoice reads the fields that offerSchemas has set up. The choice has no schema if another encoding is selected.
func (r *request) schemaChoice(part schemas.Part) schemas.Choice {
	c := schemas.Choice{Part: part}
	if schema, ok := strings.CutPrefix(r.get(string(part)+"-encoding"), schemaEncoding); ok {
		c.Schema, c.Message = schema, strings.TrimSpace(r.get(string(part)+"-message"))
	}
	return c
}

// partBytes converts the text of a part. JSON for a schema stays as it is.
func (r *request) partBytes(part schemas.Part, text string) ([]byte, error) {
	if r.schemaChoice(part).Schema != "" {
		return append([]byte{}, text...), nil
	}
	return r.encoded(string(part), text, string(part)+"-encoding")
}

// inputOf returns a part of a record with its schema id header.
func (r *request) inputOf(rec *ask.Record, part schemas.Part) decode.Input {
	in := decode.Input{Part: part, Topic: r.topic(), Data: rec.Value}
	if part == schemas.Key {
		in.Data = rec.Key
	}
	for _, h := range rec.Headers {
		if h.Key == part.Header() {
			in.Header = h.Value
		}
	}
	return in
}
