package keyforms

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/browse"
	"github.com/sluicelog/sluice/cmd/sluice/ops/decode"
	"github.com/sluicelog/sluice/cmd/sluice/ops/schemas"
	"github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/log/schema/format"
)

// sampleSize is the number of recent records that Sample reads.
const sampleSize = 20

// ErrNoMatch means that the topic's keys have schemas, none of which can encode a text.
var ErrNoMatch = errors.New("it matches no schema of the topic's keys; write it as JSON, and a string with its quotes")

// Mapper learns how the keys of a topic are encoded. It is not safe for concurrent use.
type Mapper struct {
	Topic string
	// Registry may be called repeatedly, and keeps the ownership of its result.
	Registry func() (*schemas.Registry, error)
	// FindsSpellings is true if the caller finds the other spellings of a JSON value itself.
	FindsSpellings bool

	// seen has the schemas that stored keys name. plain is true if the key of a value names none.
	seen       []ask.KeySchema
	plain      bool
	encoders   []*encoder
	hasSubject bool
	// spaced is true if a stored key has JSON with optional white space.
	spaced bool
	// doubt is why some stored keys may have forms that the encoders do not produce.
	doubt error
}

// Sample learns from the newest records. If they cannot be read, it learns nothing.
func (m *Mapper) Sample(ctx context.Context, c *ops.Client) {
	page, err := browse.Read(ctx, c, browse.Query{Topic: m.Topic, NewestFirst: true, Uncommitted: true, Limit: sampleSize})
	if err != nil {
		return
	}
	for _, r := range page.Records {
		if r.Marker != "" || r.Key == nil {
			continue
		}
		in := decode.Input{Part: schemas.Key, Topic: m.Topic, Data: r.Key}
		for _, h := range r.Headers {
			if h.Key == format.KeyHeader {
				in.Header = h.Value
			}
		}

		frame, err := format.ParseFrame(in.Data, in.Header)
		if err != nil {
			m.Observe(ctx, nil, !r.Tombstone())
			continue
		}
		m.Observe(ctx, []ask.KeySchema{{ID: frame.ID, GUID: frame.GUID, InHeader: in.Header != nil}}, false)
		if m.doubt == nil {
			m.doubt = m.checkRoundTrip(ctx, in)
		}
	}
}

// checkRoundTrip fails if the text of a stored key does not lead back to it.
func (m *Mapper) checkRoundTrip(ctx context.Context, in decode.Input) error {
	text, err := m.Text(ctx, in)
	if err != nil {
		return nil // Such a key is printed as it is stored.
	}
	m.spaced = m.spaced || json.Valid(text) && !isCompact(text) && bytes.HasSuffix(in.Data, text)

	forms, _ := m.encode(text)
	if !slices.ContainsFunc(forms, func(form []byte) bool { return bytes.Equal(form, in.Data) }) {
		return errors.New("a producer of the topic encodes keys differently than Sluice does")
	}
	return nil
}

// Text returns a stored key as consume prints it.
func (m *Mapper) Text(ctx context.Context, in decode.Input) ([]byte, error) {
	if !in.Framed() {
		return in.Data, nil
	}
	registry, err := m.Registry()
	if err != nil {
		return nil, err
	}
	decoder, err := decode.New(decode.Options{})
	if err != nil {
		return nil, err
	}
	v := decoder.Or(registry).DecodePart(ctx, in, decode.Auto)
	return []byte(v.Text), v.Err
}

// Observe learns that stored keys name some schemas, and with plain that others name none.
func (m *Mapper) Observe(ctx context.Context, named []ask.KeySchema, plain bool) {
	m.plain = m.plain || plain
	for _, schema := range named {
		if slices.Contains(m.seen, schema) || len(m.seen) == ask.MaxKeySchemas {
			continue
		}
		m.seen = append(m.seen, schema)
		if m.doubt != nil { // Binary keys can look like any number of schemas.
			continue
		}
		if err := m.load(ctx, schema); err != nil {
			m.doubt = fmt.Errorf("stored keys seem to name a schema that cannot be read: %w", err)
		} else if len(m.seen) == ask.MaxKeySchemas {
			m.doubt = errors.New("the stored keys name too many schemas")
		}
	}
}

func (m *Mapper) load(ctx context.Context, named ask.KeySchema) error {
	registry, err := m.Registry()
	if err != nil {
		return err
	}
	v, err := registry.Written(ctx, schemas.Key.Subject(m.Topic), int(named.ID), format.GUID(named.GUID).String())
	if err != nil {
		return err
	}
	if named.ID == 0 {
		v.GUID = format.GUID(named.GUID).String()
	}
	if err := m.add(ctx, registry, v); err != nil {
		return err
	}
	return m.AddSubject(ctx, registry)
}

// AddSubject adds every version of the topic's key subject, if that exists, for keys that have not been seen.
func (m *Mapper) AddSubject(ctx context.Context, registry *schemas.Registry) error {
	if m.hasSubject {
		return nil
	}
	versions, err := registry.Versions(ctx, schemas.Key.Subject(m.Topic), true)
	if err != nil && ops.KindOf(err) != ops.NotFound {
		return err
	}
	for _, v := range versions {
		if err := m.add(ctx, registry, v); err != nil {
			return err
		}
	}
	m.hasSubject = true
	return nil
}

func (m *Mapper) add(ctx context.Context, registry *schemas.Registry, v schemas.Version) error {
	if slices.ContainsFunc(m.encoders, func(e *encoder) bool { return e.id == v.ID && e.guid == v.GUID }) {
		return nil
	}
	e, err := newEncoder(ctx, registry, v)
	if err == nil {
		m.encoders = append(m.encoders, e)
	}
	return err
}

// OnlySchemas reports whether every key that the mapper has seen with a value names a schema.
func (m *Mapper) OnlySchemas() bool { return len(m.seen) > 0 && !m.plain }

// SawSchemas reports whether a stored key names a schema.
func (m *Mapper) SawSchemas() bool { return len(m.seen) > 0 }

// JSONSchemas returns the JSON Schemas of the stored keys and of the topic's subject, each by its ID and by its GUID.
func (m *Mapper) JSONSchemas() (all []ask.KeySchema) {
	for _, e := range m.encoders {
		if e.schema.Type() != format.JSON {
			continue
		}
		for _, form := range e.frame([]byte("0"), true, false) { // A frame needs a body.
			if frame, err := format.ParseFrame(form, nil); err == nil {
				all = append(all, ask.KeySchema{ID: frame.ID, GUID: frame.GUID})
			}
		}
	}
	return all
}

// Forms returns the text, followed by its other forms. An error means that the topic may store the key in yet another
// form, or wraps ErrNoMatch. The forms are valid also then.
func (m *Mapper) Forms(text []byte) ([][]byte, error) {
	encoded, uncertain := m.encode(text)
	forms := [][]byte{text}
	for _, form := range encoded {
		if !slices.ContainsFunc(forms, func(other []byte) bool { return bytes.Equal(form, other) }) {
			forms = append(forms, form)
		}
	}

	var reason error
	switch {
	case len(m.seen) == 0:
	case m.plain && !IsStructured(text): // A binary key among plain ones can look as if it named a schema.
	case m.doubt != nil || uncertain != nil:
		reason = cmp.Or(m.doubt, uncertain)
	case len(encoded) == 0 && !m.plain:
		reason = ErrNoMatch
	case m.spaced && isCompact(text) && !m.FindsSpellings:
		reason = errors.New("a producer of the topic writes JSON with white space; copy the key exactly as consume prints it")
	}
	if reason == nil {
		return forms, nil
	}
	return forms, m.reject(text, reason)
}

// CheckQuotes fails if a text has a schema only as a JSON string, as when a shell has removed its quotes.
func (m *Mapper) CheckQuotes(text []byte) error {
	encodes := func(text []byte) bool {
		return slices.ContainsFunc(m.encoders, func(e *encoder) bool {
			_, err := e.schema.Encode(text, "")
			return err == nil
		})
	}
	quoted, err := json.Marshal(string(text))
	if err == nil && len(m.seen) > 0 && !encodes(text) && encodes(quoted) {
		return m.reject(text, ErrNoMatch)
	}
	return nil
}

// CheckAccepted fails if all keys have schemas, and none accepts a text. Forms cannot tell that of a JSON Schema, because
// a producer may have stored a key without validating it.
func (m *Mapper) CheckAccepted(ctx context.Context, text []byte) error {
	accepts := func(e *encoder) bool {
		if e.schema.Type() != format.JSON {
			bodies, _ := e.bodiesAmong(text, m.encoders)
			return len(bodies) > 0
		}
		return e.mayAccept(text)
	}
	if m.OnlySchemas() && !slices.ContainsFunc(m.encoders, accepts) && !m.acceptedByRecordName(ctx, text) {
		return m.reject(text, ErrNoMatch)
	}
	return nil
}

// CheckOneType fails if the stored forms of a text are keys of different types, such as a customer and an order with
// the same number.
func (m *Mapper) CheckOneType(text []byte, stored [][]byte) error {
	var names []string
	for _, e := range m.encoders {
		bodies, _ := e.bodiesAmong(text, m.encoders)
		for _, body := range bodies {
			for _, form := range e.frame(body, true, true) {
				i := slices.IndexFunc(stored, func(other []byte) bool { return bytes.Equal(form, other) })
				if name := e.typeName(body); i >= 0 && name != "" {
					stored = slices.Concat(stored[:i], stored[i+1:]) // Without a prefix, several types can have one form.
					names = append(names, name)
				}
			}
		}
	}

	slices.Sort(names)
	if names = slices.Compact(names); len(names) > 1 {
		return m.reject(text, fmt.Errorf("keys of the types %q are printed alike", names))
	}
	return nil
}

func (m *Mapper) reject(text []byte, reason error) error {
	return ops.Errorf(ops.Invalid, "cannot tell how key %q is stored: %w. To name the stored bytes, find the key's records with "+
		"`sluice consume %s -e -f '%%t/%%p@%%o %%k\\n'`, print their keys with `sluice message RECORD -f '%%k{hex}\\n'`, and pass those with --key-format hex",
		text, reason, m.Topic)
}

// IsStructured reports whether a text is a JSON object, array or string, as few plain keys and most keys with a schema are.
func IsStructured(text []byte) bool {
	return json.Valid(text) && bytes.ContainsAny(bytes.TrimSpace(text)[:1], `{["`)
}

func isCompact(text []byte) bool {
	var compact bytes.Buffer
	return json.Compact(&compact, text) == nil && compact.Len() == len(bytes.TrimSpace(text))
}

// encode returns a text's encodings, with each way to name a schema that the topic uses.
func (m *Mapper) encode(text []byte) (forms [][]byte, uncertain error) {
	byGUID := slices.ContainsFunc(m.seen, func(s ask.KeySchema) bool { return s.ID == 0 && !s.InHeader })
	byHeader := slices.ContainsFunc(m.seen, func(s ask.KeySchema) bool { return s.InHeader })
	for _, e := range m.encoders {
		bodies, unique := e.bodiesAmong(text, m.encoders)
		if !unique {
			uncertain = fmt.Errorf("schema %d has a list, a map or alternatives, which producers encode in different ways", e.id)
		}
		for _, body := range bodies {
			forms = append(forms, e.frame(body, byGUID, byHeader)...)
		}
	}
	return forms, uncertain
}

// Header returns the value of the schema ID header that a record needs for a form of a key, or nil if it needs none.
func (m *Mapper) Header(text, form []byte) []byte {
	if !slices.ContainsFunc(m.seen, func(s ask.KeySchema) bool { return s.InHeader }) {
		return nil
	}
	for _, e := range m.encoders {
		bodies, _ := e.bodiesAmong(text, m.encoders)
		for _, body := range bodies {
			framed := e.frame(body, true, true) // The first has a prefix, and the last has none.
			if bytes.Equal(framed[len(framed)-1], form) {
				return bytes.TrimSuffix(framed[0], form)
			}
		}
	}
	return nil
}
