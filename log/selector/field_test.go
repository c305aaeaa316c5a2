package selector

import (
	"errors"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// fixedFields gives each path one value. The schema of any other path is unknown.
type fixedFields map[string]FieldValue

type readerFunc func() (FieldValue, error)

func (f readerFunc) Read(*batch.Record) (FieldValue, error) { return f() }

func (all fixedFields) Reader(p *FieldPath) FieldReader {
	return readerFunc(func() (FieldValue, error) {
		if v, ok := all[p.String()]; ok {
			return v, nil
		}
		return FieldValue{}, &UnknownSchemaError{Schema: "id 9"}
	})
}

func TestSchemaFields(t *testing.T) {
	fields := fixedFields{
		"field:$.n": {Kind: Scalar, Text: []byte("12.50")}, "key_field:$.n": {Kind: Scalar, Text: []byte("k")}, "field:$.day": {Kind: Scalar, Text: []byte("2026-01-31")},
		"field:$.at": {Kind: Time, Text: []byte("1769817600000")}, "field:$.null": {}, "field:$.bad": {Kind: Malformed}, "field:$.list": {Kind: Composite},
	}
	for text, want := range map[string]string{
		"field('$.n') = 12.5 AND KEY_FIELD('$.n') = 'k'":                   "match",
		"field('$.n') = '12.5'":                                            "miss",
		"field('$.at') = '2026-01-31' AND '2026-01-30' < field('$.at')":    "match",
		"field('$.at') IN ('x', '2026-01-31T01:00:00+01:00')":              "match",
		"field('$.at') BETWEEN 1769817600000 AND timestamp":                "match",
		"field('$.day') IN ('2026-01-31') AND field('$.day') LIKE '2026%'": "match",
		"field('$.day') = '2026-01-31T00:00:00Z'":                          "miss",
		"field('$.null') IS NULL AND field('$.list') IS NOT NULL":          "match",
		"field('$.list') = '' OR field('$.list') <> ''":                    "miss",
		"field('$.bad') IS NULL OR field('$.bad') IS NOT NULL":             "miss",
		"field('$.x') = 1":                      "undecided",
		"NOT field('$.x') IS NULL":              "undecided",
		"field('$.x') = 1 OR field('$.n') = 0":  "undecided",
		"field('$.x') = 1 OR field('$.n') > 0":  "match",
		"field('$.x') = 1 AND field('$.n') = 0": "miss",
	} {
		f, err := Compile(text)
		if err != nil {
			t.Fatal(err)
		}
		got := "miss"
		switch matches, err := f.Matcher(0, fields).Decide(&batch.Record{Timestamp: 1 << 50}); {
		case errors.Is(err, ErrUnknownSchema):
			got = "undecided"
		case matches:
			got = "match"
		}
		if got != want || f.FeatureLevel() != feature.Level6 {
			t.Errorf("%s: %s at level %d, want %s", text, got, f.FeatureLevel(), want)
		}
		if _, err := f.Matcher(0, nil).Decide(&batch.Record{}); !errors.Is(err, ErrUnknownSchema) {
			t.Errorf("%s without schemas: %v", text, err)
		}
	}
}

func TestFieldNeeds(t *testing.T) {
	for text, want := range map[string]string{
		"field('$.a') IN ('x', 7)":        "field:$.a",
		"'x' = key_field('$')":            "key_field:$",
		"field('$.a') = '2026-01-31'":     "field:$.a",
		"field('$.a') = 9007199254740993": "",
		"field('$.a') = key":              "",
	} {
		f, err := Compile(text)
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		for _, n := range f.Needs() {
			got += n.IndexKey()
		}
		if got != want {
			t.Errorf("%s needs %q, want %q", text, got, want)
		}
	}
}
