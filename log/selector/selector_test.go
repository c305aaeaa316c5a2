package selector

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"

	"pgregory.net/rapid"

	"github.com/sluicelog/sluice/kafkaproto/batch"
)

// order42 is the record that most tests look at.
var order42 = batch.Record{
	Offset: 7, Timestamp: 1_767_225_600_000, // 2026-01-01
	Key: []byte("order-42"),
	Value: []byte(`{"id": 42, "total": 99.50, "paid": true, "note": "it\u0027s \"late\"", "gone": null,
		"to": {"city": "Köln", "zip code": "50667"}, "lines": [{"sku": "a"}, {"sku": "b", "n": 3}], "big": 9007199254740993}`),
	Headers: []batch.RecordHeader{
		{Key: "region", Value: []byte("us")}, {Key: "region", Value: []byte("eu")},
		{Key: "attempt", Value: []byte("10")}, {Key: "null"}, {Key: "empty", Value: []byte{}},
	},
}

// tester is a test, or a check of rapid's.
type tester interface {
	Helper()
	Fatalf(format string, args ...any)
}

func compile(t tester, text string) *Filter {
	t.Helper()
	f, err := Compile(text)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return f
}

// judge gives what a filter is for a record: true, false or unknown.
func judge(t tester, text string, r *batch.Record) string {
	t.Helper()
	switch is, not := compile(t, text).Matcher(3, nil).Match(r), compile(t, "NOT ("+text+")").Matcher(3, nil).Match(r); {
	case is && not:
		t.Fatalf("%s and its negation are true", text)
		return ""
	case is:
		return "true"
	case not:
		return "false"
	}
	return "unknown"
}

func TestMatch(t *testing.T) {
	for want, filters := range map[string][]string{
		"true": {
			`key = 'order-42'`, `KEY <> 'order-43'`, `key > 'order-41' and key < 'order-5'`, `key LIKE 'order-%'`,
			`header('region') = 'eu'`, // the last one counts
			`header('attempt') > 9`, `header('attempt') = 10.0`, `header('attempt') < '9'`, `header('region') <> 5`,
			`header('empty') = ''`, `header('empty') IS NOT NULL`, `header('null') IS NULL`, `header('none') is null`,
			`json('$.id') = 42`, `json('$.total') BETWEEN 99.5 AND 100`, `json('$.paid') = TRUE`, `json('$.paid') <> false`,
			`json('$.note') = 'it''s "late"'`, `json('$.gone') IS NULL`, `json('$.to.city') LIKE 'K_ln'`,
			`json('$[''to''][''zip code'']') = '50667'`, `json('$.lines[1].n') >= 3`, `json('$.lines[2]') IS NULL`,
			`json('$.lines[0]') = '{"sku": "a"}'`, `json('$.big') = 9007199254740993`, `json('$.big') <> 9007199254740992`,
			`json('$.to') LIKE '%Köln%'`, `json('$.id.x') IS NULL`,
			`timestamp >= '2026-01-01' AND timestamp < '2026-01-01T00:00:00.001Z'`, `timestamp = 1767225600000`,
			`partition = 3 AND offset IN (1, +7) AND offset > -1`, `offset != 8`,
			`key IN ('a', 'order-42')`, `header('attempt') IN (9, 10)`, `header('attempt') = json('$.lines[1].n') OR key = 'order-42'`,
			`key = 'x' AND key = 'y' OR key = 'order-42'`, `NOT key = 'x' AND (key = 'y' OR NOT (key = 'z'))`,
			`header('none') = 'x' OR key = 'order-42'`, `key LIKE 'order!-__' ESCAPE '-' OR key LIKE 'order--__' ESCAPE '-'`,
			`value LIKE '{%}'`, `1 < 2`,
		},
		"false": {
			`key = 'order-4'`, `header('region') = 5`, `key IS NULL`, `key NOT LIKE 'order%'`, `key NOT IN ('order-42')`,
			`json('$.id') NOT BETWEEN 42 AND 43`, `header('none') = 'x' AND key = 'x'`, `key LIKE 'rder%'`, `key LIKE 'order-4'`,
			`header('attempt') IN (11, 'x')`,
		},
		"unknown": {
			`header('none') = 'x'`, `header('none') <> 'x'`, `header('region') > 5`, `header('none') LIKE '%'`,
			`header('none') IN ('x')`, `key IN ('x', header('none'))`, `header('region') BETWEEN 1 AND 2`,
			`header('none') = 'x' AND key = 'order-42'`, `json('$.gone') = 'null'`,
		},
	} {
		for _, f := range filters {
			if got := judge(t, f, &order42); got != want {
				t.Errorf("%s is %s, not %s", f, got, want)
			}
		}
	}
}

// TestNoJSON: what is no JSON matches nothing, whichever way it is asked, and is counted.
func TestNoJSON(t *testing.T) {
	for _, value := range []string{"plain", `{"a"`, `{"a":1,}`, `{a:1}`, `{"b":nul,"a":1}`, "", `{"b":"x`} {
		r := batch.Record{Value: []byte(value)}
		for _, f := range []string{`json('$.c') = 1`, `json('$.c') IS NULL`, `json('$.c') IS NOT NULL`} {
			m := compile(t, f).Matcher(0, nil)
			if m.Match(&r) || m.Errors != 1 {
				t.Errorf("%s of %q matches, or is not counted: %d", f, value, m.Errors)
			}
		}
	}
	m := compile(t, `json('$.a') IS NULL`).Matcher(0, nil)
	if !m.Match(&batch.Record{}) || m.Errors != 0 {
		t.Error("a tombstone has no member, and is no error")
	}
}

func TestErrors(t *testing.T) {
	deep := strings.Repeat("(", MaxDepth+1) + "key = 'a'" + strings.Repeat(")", MaxDepth+1)
	for text, want := range map[string]string{
		``:                    "column 1: expected a field, a value, NOT or a parenthesis, found the end",
		`key`:                 "column 4: expected =, <>, <, >, <=, >=, BETWEEN, IN, LIKE or IS after key, found the end",
		`key = `:              "column 7: expected a value or a field, found the end",
		`key = 'a`:            "column 9: expected a closing quote for the string at column 7",
		`key = "a"`:           "column 7: expected a string in single quotes, found '\"'",
		`key = 'ä' 'b'`:       "column 11: expected AND, OR or the end, found the string 'b'",
		`(key = 'a'`:          "column 11: expected AND, OR or a closing parenthesis for the one at column 1, found the end",
		`header = 'a'`:        "column 8: expected a header name in parentheses, such as header('region'), found =",
		`json('a') = 1`:       "column 6: expected a path that begins with $, such as $.order.id at character 1 of the path, found the string 'a'",
		`json('$.a[x]') = 1`:  "column 6: expected an index such as [0], or a name such as [''unit price''] at character 4 of the path, found the string '$.a[x]'",
		`json('$..a') = 1`:    "column 6: expected a member name at character 3 of the path, found the string '$..a'",
		`offset = '5'`:        "column 10: expected a number, because offset has that type, found the string '5'",
		`offset LIKE '5'`:     "column 8: expected a numeric comparison, because offset has that type, found LIKE",
		`timestamp > 'today'`: "column 13: expected milliseconds since 1970, or a time such as '2026-01-31' or '2026-01-31T13:00:00Z', found the string 'today'",
		`key BETWEEN 'a'`:     "column 16: expected AND and the upper bound of BETWEEN, found the end",
		`key IN 'a'`:          "column 8: expected a list in parentheses after IN, found the string 'a'",
		`key LIKE 5`:          "column 10: expected a pattern in single quotes, such as 'eu-%', found 5",
		`key LIKE 'a!' ESCAPE '!'`: "column 10: expected %, _ or the escape character itself after the escape character, " +
			"found the pattern 'a!'",
		`offset = 1x`:    "column 10: expected a number, such as 12, 0.5 or 1e6, found 1x",
		`key = - 'a'`:    "column 9: expected a number after -, found the string 'a'",
		deep:             "column 33: expected at most 32 levels of parentheses and NOT, found one more",
		"key = 'a' \xff": "column 11: expected valid UTF-8, found the byte 0xff",
	} {
		_, err := Compile(text)
		if err == nil || err.Error() != want {
			t.Errorf("%s\n got %v\nwant %s", text, err, want)
		}
	}
	if _, err := Compile(`region = 'eu'`); err == nil || !strings.Contains(err.Error(), "header('name')") {
		t.Errorf("an unknown field does not name those that are known: %v", err)
	}
	if _, err := Compile("key = '" + strings.Repeat("a", MaxText) + "'"); err == nil {
		t.Error("a text beyond the bound was taken")
	}
	if _, err := Compile(strings.Repeat("NOT ", MaxDepth) + "key = 'a'"); err != nil {
		t.Errorf("at the bound: %v", err)
	}
}

func TestExplain(t *testing.T) {
	got := compile(t, `header('r') in ('a','b') and not (json('$.x')>1 or key is null) and timestamp>'2026-01-01'`).Explain()
	want := `AND
  header('r') IN ('a', 'b')
  NOT
    OR
      json('$.x') > 1
      key IS NULL
  timestamp > '2026-01-01'
`
	if got != want {
		t.Errorf("got\n%s", got)
	}
}

func TestNeeds(t *testing.T) {
	for text, want := range map[string]string{
		`key = 'a'`: "[{ [a] }]",
		`'a' = key AND header('h') IN ('b', 'c')`: "[{ [a] } {h [b c] }]",
		`key = 'a' OR key = 'b'`:                  "[]",
		`NOT key = 'a' AND key <> 'b' AND key = 7 AND value = 'c' AND key IN ('a', 7)`: "[]",
	} {
		if got := fmt.Sprintf("%s", compile(t, text).Needs()); got != want {
			t.Errorf("%s needs %s, not %s", text, got, want)
		}
	}
}

// atoms draw one comparison.
func atoms(t *rapid.T) string {
	field := rapid.SampledFrom([]string{"key", "value", "header('a')", "header('b')", "json('$.a')"})
	value := rapid.SampledFrom([]string{"'a'", "'b'", "'10'", "''", "9", "10", "-0.5", "header('b')", "key"})
	f := field.Draw(t, "field")
	switch rapid.IntRange(0, 4).Draw(t, "kind") {
	case 0:
		return f + " IS NULL"
	case 1:
		return f + " LIKE '%" + rapid.StringMatching(`[ab1_%]{0,3}`).Draw(t, "pattern") + "'"
	case 2:
		return f + " IN (" + value.Draw(t, "x") + "," + value.Draw(t, "y") + ")"
	case 3:
		return f + " BETWEEN " + value.Draw(t, "x") + " AND " + value.Draw(t, "y")
	}
	return f + " " + rapid.SampledFrom([]string{"=", "<>", "<", "<=", ">", ">="}).Draw(t, "op") + " " + value.Draw(t, "x")
}

func expressions(t *rapid.T, depth int) string {
	if depth == 0 {
		return atoms(t)
	}
	switch rapid.IntRange(0, 3).Draw(t, "join") {
	case 0:
		return "NOT (" + expressions(t, depth-1) + ")"
	case 1:
		return "(" + expressions(t, depth-1) + ") AND " + atoms(t)
	case 2:
		return expressions(t, depth-1) + " OR (" + atoms(t) + ")"
	}
	return atoms(t)
}

func drawn(t *rapid.T) batch.Record {
	some := rapid.SampledFrom([][]byte{nil, {}, []byte("a"), []byte("b"), []byte("10"), []byte("9"), []byte("ab1"), []byte(`{"a":10}`), []byte(`{"a":"b"}`)})
	return batch.Record{Key: some.Draw(t, "key"), Value: some.Draw(t, "value"), Headers: []batch.RecordHeader{
		{Key: "a", Value: some.Draw(t, "a")}, {Key: "b", Value: some.Draw(t, "b")},
	}}
}

// TestLaws holds the logic against its own laws, and every filter against its own spelling.
func TestLaws(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		x, y, r := expressions(t, 2), expressions(t, 2), drawn(t)
		same := func(a, b string) {
			if got, want := judge(t, a, &r), judge(t, b, &r); got != want {
				t.Fatalf("%s is %s, %s is %s", a, got, b, want)
			}
		}
		same("NOT (("+x+") AND ("+y+"))", "NOT ("+x+") OR NOT ("+y+")")
		same("NOT (("+x+") OR ("+y+"))", "NOT ("+x+") AND NOT ("+y+")")
		same(x, compile(t, x).tree.String())
		same("key IN ('a', 10, header('b'))", "key = 'a' OR key = 10 OR key = header('b')")
		same("key BETWEEN 9 AND header('a')", "key >= 9 AND key <= header('a')")
	})
}

// TestLike holds patterns against regular expressions.
func TestLike(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		pattern := rapid.StringMatching(`[abä%_]{0,8}`).Draw(t, "pattern")
		text := rapid.StringMatching(`[abä]{0,12}`).Draw(t, "text")
		expr := strings.NewReplacer("%", ".*", "_", ".").Replace(pattern)
		want := regexp.MustCompile(`^` + expr + `$`).MatchString(text)
		if got := judge(t, "key LIKE '"+pattern+"'", &batch.Record{Key: []byte(text)}) == "true"; got != want {
			t.Fatalf("%q LIKE %q is %v", text, pattern, got)
		}
	})
}

func TestMatchAllocatesNothing(t *testing.T) {
	m := compile(t, `header('region') = 'eu' AND json('$.total') > 9.25 AND key LIKE 'order-%' AND json('$.to.city') IN ('Köln')`).Matcher(0, nil)
	if n := testing.AllocsPerRun(100, func() {
		if !m.Match(&order42) {
			t.Fatal("no match")
		}
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

// FuzzFilter: any text gives an error or a filter, and any value an answer; a member of an object is the one
// that the standard decoder finds.
func FuzzFilter(f *testing.F) {
	for _, s := range []string{`key = 'a'`, `json('$.a.b[0]') > 1 OR NOT (value LIKE 'a%b_' ESCAPE 'x')`, `header('x') IN (1, 'b') AND offset BETWEEN -1 AND 2`} {
		f.Add(s, order42.Value)
	}
	f.Add(`json('$.a') IS NULL`, []byte(`{"b":[{"x":"]"}],"a":"\u00e4"}`))
	f.Fuzz(func(t *testing.T, text string, value []byte) {
		if filter, err := Compile(text); err == nil {
			r := batch.Record{Key: value, Value: value, Headers: []batch.RecordHeader{{Key: "x", Value: value}}}
			filter.Matcher(0, nil).Match(&r)
			if _, err := Compile(filter.tree.String()); err != nil && len(text) < MaxText/2 && !strings.Contains(err.Error(), "levels") {
				t.Fatalf("%q is spelled %q: %v", text, filter.tree.String(), err)
			}
		}
		got, failed := path{{name: []byte("a")}}.find(value)
		var doc struct {
			A json.RawMessage `json:"a"`
		}
		var all map[string]json.RawMessage
		if json.Unmarshal(value, &all) != nil || json.Unmarshal(value, &doc) != nil || all["A"] != nil || !utf8.Valid(value) ||
			strings.Count(string(value), "a\"") > 1 || strings.Contains(string(value), `\u`) {
			return // not JSON, or with a name that stands there twice
		}
		var s *string
		want := string(doc.A)
		if json.Unmarshal(doc.A, &s) == nil && s != nil {
			want = *s
		} else if want == "null" {
			want = ""
		}
		if failed || string(got) != want {
			t.Fatalf("a of %q is %q, %v; not %q", value, got, failed, want)
		}
	})
}

func BenchmarkMatch(b *testing.B) {
	r := order42
	for name, text := range map[string]string{
		"header and key": `header('region') = 'eu' AND key LIKE 'order-%'`,
		"json":           `json('$.total') > 100`,
		"json, deep":     `json('$.lines[1].n') = 3`,
		"number":         `header('attempt') > 5`,
	} {
		b.Run(name, func(b *testing.B) {
			m := compile(b, text).Matcher(0, nil)
			b.ReportAllocs()
			for b.Loop() {
				m.Match(&r)
			}
		})
	}
}
