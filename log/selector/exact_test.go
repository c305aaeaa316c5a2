package selector

import (
	"fmt"
	"math/big"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluicelog/sluice/kafkaproto/batch"
)

func TestNumbersCompareExactly(t *testing.T) {
	number := rapid.StringMatching(`-?(0|[19]|9007199254740992|9223372036854775807|12345678901234567890)[01]?(\.0{0,20}[01])?([eE]-?[012]0?)?`)
	rapid.Check(t, func(t *rapid.T) {
		a, b := number.Draw(t, "a"), number.Draw(t, "b")
		if rapid.Bool().Draw(t, "near") && !strings.ContainsAny(a, "eE") {
			b = a[:len(a)-1] + rapid.SampledFrom([]string{"0", "1", "00", "1e0"}).Draw(t, "end")
		}
		x, _ := new(big.Rat).SetString(a)
		y, _ := new(big.Rat).SetString(b)
		r := batch.Record{Key: []byte(b), Value: []byte(`{"n":` + a + "}")}
		for i, op := range []string{"<", "=", ">"} {
			for _, other := range []string{b, "key"} {
				if got := judge(t, "json('$.n') "+op+" "+other, &r); got != fmt.Sprint(x.Cmp(y) == i-1) {
					t.Fatalf("%s %s %s is %s", a, op, b, got)
				}
			}
		}
		if same := string(canonical(nil, []byte(a))) == string(canonical(nil, []byte(b))); same != (x.Cmp(y) == 0) {
			t.Fatalf("%s and %s have one spelling: %v", a, b, same)
		}
	})
}

func typedFields() fixedFields {
	return fixedFields{
		"field:$.id":    {Kind: Scalar, Type: Number, Text: []byte("12345678901234567891")},
		"field:$.n":     {Kind: Scalar, Type: Number, Text: []byte("100")},
		"field:$.at":    {Kind: Time, Text: []byte("1769817600000"), Nanos: 1000},
		"field:$.opens": {Kind: Scalar, Type: MillisOfDay, Text: []byte("1500")},
		"field:$.blob":  {Kind: Scalar, Type: Bytes, Text: []byte("abcd")},
		"field:$.twice": {Kind: Scalar, Text: []byte("us"), Former: &FieldValue{Kind: Scalar, Text: []byte("eu")}},
		"field:$.list":  {Kind: Composite},
	}
}

func TestKeepFormerMatches(t *testing.T) {
	for want, filters := range map[[2]bool][]string{
		{false, true}: {
			"field('$.id') = 12345678901234567890", "json('$') <= 12345678901234567890", "field('$.n') < '99'",
			"field('$.n') NOT IN ('1e2')", "field('$.at') = '2026-01-31'", "field('$.at') < '2020-01-01T00:00:00'",
			"field('$.opens') <> '00:00:01.5'", "field('$.blob') <> 'YWJjZA=='", "field('$.twice') = 'eu'",
		},
		{true, true}: {
			"field('$.id') > 12345678901234567890", "field('$.n') > '99'", "field('$.at') > '2026-01-31T00:00:00'",
			"field('$.at') = 1769817600000", "field('$.opens') < '00:00:01.5001'", "field('$.blob') = 'abcd'", "field('$.twice') = 'us'",
		},
		{false, false}: {"field('$.id') = 12345678901234000000", "field('$.at') > '2026-02-01'", "field('$.twice') = 'x'"},
	} {
		for _, text := range filters {
			m, r := compile(t, text).Matcher(0, typedFields()), &batch.Record{Value: []byte("12345678901234567891")}
			exact := m.Match(r)
			if m.KeepFormerMatches(); [2]bool{exact, m.Match(r)} != want {
				t.Errorf("%s is %v, and %v with the former matches", text, exact, m.Match(r))
			}
		}
	}
}

func TestCheck(t *testing.T) {
	possible := func(p *FieldPath) []FieldValue {
		if v, ok := typedFields()[p.String()]; ok {
			return []FieldValue{v}
		}
		return nil
	}
	for text, want := range map[string]string{
		"field('$.list') IS NULL OR field('$.n') IN ('1', 2, key) OR field('$.n') LIKE '1%'": "<nil>",
		"key = 'a' OR field('$.x') IS NULL":                                                  "field('$.x') does not exist",
		"field('$.list') = 1":                                                                "must select one",
		"'many' < field('$.n')":                                                              "a number",
		"field('$.at') > 'yesterday'":                                                        "a time such as",
		"field('$.at') LIKE '2026%'":                                                         "a pattern",
		"field('$.opens') IN ('9:30')":                                                       "a time of day",
	} {
		if err := compile(t, text).Check(possible); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %s", text, err, want)
		}
	}
}

func TestExactComparisonsAllocateNothing(t *testing.T) {
	m := compile(t, `field('$.id') > 12345678901234567890 AND field('$.n') IN ('1e2') AND field('$.opens') = '00:00:01.5'`).Matcher(0, typedFields())
	typed := typedFields()
	for i, f := range m.filter.schemaFields {
		v := typed[f.path.String()]
		m.readers[i] = readerFunc(func() (FieldValue, error) { return v, nil })
	}
	if n := testing.AllocsPerRun(10, func() { m.Match(&order42) }); n > 0 || !m.Match(&order42) {
		t.Errorf("%v allocations, or no match", n)
	}
}
