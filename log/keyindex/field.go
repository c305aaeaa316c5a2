package keyindex

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"

	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/selector"
)

// Field is what of a record is indexed: "key", "header:<name>", "field:<path>" or "key_field:<path>".
type Field string

// Key is the record's key.
const Key Field = "key"

const header = "header:"

// maxFields and maxNames bound index.keys, so that the names fit into the first block of a file.
const (
	maxFields = 16
	maxNames  = 1000 // bytes of all names, with commas
)

// ParseField reads one field.
func ParseField(s string) (Field, error) {
	if f := Field(s); f.NeedsSchema() {
		if _, err := f.path(); err != nil {
			return "", err
		}
		return f, nil
	}
	name, isHeader := strings.CutPrefix(s, header)
	if Field(s) != Key && (!isHeader || name == "" || strings.ContainsAny(name, ",\x00")) {
		return "", fmt.Errorf("%q is neither %q nor %q followed by a header name, nor %q followed by a path", s, Key, header, valuePath)
	}
	return Field(s), nil
}

// ParseFields reads the value of index.keys: fields with commas between them, none for "". The order does
// not matter, and it gives them sorted.
func ParseFields(list string) ([]Field, error) {
	var out []Field
	for part := range strings.SplitSeq(list, ",") {
		part = strings.TrimSpace(part)
		if part == "" {
			continue
		}
		f, err := ParseField(part)
		if err != nil {
			return nil, err
		}
		out = append(out, f)
	}
	slices.Sort(out)
	out = slices.Compact(out)
	if len(out) > maxFields || len(joined(out)) > maxNames {
		return nil, fmt.Errorf("%d fields of %d bytes, at most %d and %d", len(out), len(joined(out)), maxFields, maxNames)
	}
	return out, nil
}

func joined(fields []Field) string {
	names := make([]string, len(fields))
	for i, f := range fields {
		names[i] = string(f)
	}
	return strings.Join(names, ",")
}

// Has reports whether the record has the value in the field. A field that needs a schema requires Test.
func (f Field) Has(r *batch.Record, value []byte) bool {
	if f == Key {
		return r.Key != nil && bytes.Equal(r.Key, value)
	}
	if f.NeedsSchema() {
		return false
	}
	for v := range r.HeaderValues(string(f[len(header):])) {
		if v != nil && bytes.Equal(v, value) {
			return true
		}
	}
	return false
}

// Hash is under what a value of the field is found.
func (f Field) Hash(value []byte) uint32 {
	if f.NeedsSchema() {
		return hashPath(xxhash.Sum64String(string(f)), value)
	}
	return hash(xxhash.Sum64String(string(f)), value)
}

// hash keeps the same value of two fields apart by the field's own hash.
func hash(field uint64, value []byte) uint32 {
	return uint32((xxhash.Sum64(value) ^ field) * 0x9e3779b97f4a7c15 >> 32)
}

// Hasher gives the hashes of records.
type Hasher struct {
	key      bool
	keySeed  uint64
	headers  []headerHash
	paths    []pathHash
	spelling []byte // a buffer
}

type headerHash struct {
	name string
	seed uint64
}

// NewSchemaHasher returns a Hasher for fields. It reads schema fields with the given schemas, which may be nil.
func NewSchemaHasher(fields []Field, schemas selector.Schemas) *Hasher {
	h := new(Hasher)
	for _, f := range fields {
		seed := xxhash.Sum64String(string(f))
		if f == Key {
			h.key, h.keySeed = true, seed
			continue
		}
		if f.NeedsSchema() {
			h.paths = append(h.paths, pathHash{f.reader(schemas), seed})
			continue
		}
		h.headers = append(h.headers, headerHash{string(f[len(header):]), seed})
	}
	return h
}

// OnlyKeys reports whether the record's key is all that is indexed: then Key gives its hash.
func (h *Hasher) OnlyKeys() bool { return h.key && len(h.headers)+len(h.paths) == 0 }

// Key is the hash of a record's key.
func (h *Hasher) Key(key []byte) uint32 { return hash(h.keySeed, key) }

// Append appends the hashes of a record's key and headers. A null has none.
func (h *Hasher) Append(dst []uint32, r *batch.Record) []uint32 {
	if h.key && r.Key != nil {
		dst = append(dst, h.Key(r.Key))
	}
	for i := range h.headers {
		for v := range r.HeaderValues(h.headers[i].name) {
			if v != nil {
				dst = append(dst, hash(h.headers[i].seed, v))
			}
		}
	}
	return dst
}
