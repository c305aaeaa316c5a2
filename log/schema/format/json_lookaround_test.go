package format

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
)

// The patterns that Pydantic 2.13 generates for Decimal, and for Decimal with max_digits=10 and decimal_places=2.
const (
	pydanticDecimal = `"^(?!^[-+.]*$)[+-]?0*\\d*\\.?\\d*$"`
	pydanticMoney   = `"^(?!^[-+.]*$)[+-]?0*(?:\\d{0,8}|(?=[\\d.]{1,11}0*$)\\d{0,8}\\.\\d{0,2}0*$)"`
)

func TestValidateWithLookaround(t *testing.T) {
	const decimal = `{"type":"string","pattern":` + pydanticDecimal + `}`
	const byDecimal = `{"patternProperties":{` + pydanticDecimal + `:{"type":"integer"}},"additionalProperties":false}`

	for _, c := range []struct{ schema, payload, want string }{
		{schema: decimal, payload: `"-12.50"`},
		{schema: decimal, payload: `"-."`, want: "does not match"},
		{schema: decimal, payload: `"12,50"`, want: "does not match"},
		{schema: `{"anyOf":[{"type":"number"},{"type":"string","pattern":` + pydanticMoney + `}]}`, payload: `"12.50"`},
		{schema: `{"not":` + decimal + `}`, payload: `"."`},
		{schema: `{"not":` + decimal + `}`, payload: `"1"`, want: "not"},
		{schema: `{"oneOf":[` + decimal + `,{"const":"."}]}`, payload: `"."`},
		{schema: `{"propertyNames":` + decimal + `}`, payload: `{"1.5":1}`},
		{schema: `{"propertyNames":` + decimal + `}`, payload: `{".":1}`, want: "propertyName"},
		{schema: byDecimal, payload: `{"1.5":1}`},
		{schema: byDecimal, payload: `{"1.5":"x"}`, want: "integer"},
		{schema: byDecimal, payload: `{".":1}`, want: "does not allow"},
		{schema: `{"pattern":"^(?=[(?=]\\(?=\\u00e9)"}`, payload: `"?(=é"`},
		{schema: `{"pattern":"^(?!(a+)+b)"}`, payload: `"` + strings.Repeat("a", 10_000) + `"`},
		{schema: `{"pattern":"(?=` + strings.Repeat("a{1000}", 20) + `)"}`, payload: `"` + strings.Repeat("a", 1000) + `"`, want: "too much work"},

		// These can be registered, but not evaluated.
		{schema: `{"not":{"pattern":"(?=a)(a)\\1"}}`, payload: `"b"`, want: "cannot be checked"},
		{schema: `{"pattern":"(?=a)("}`, payload: `"a"`, want: "cannot be checked"},
		{schema: `{"pattern":"(?=a)|\\Q(?=\\E"}`, payload: `"a"`, want: "cannot be checked"},
		{schema: `{"pattern":"(?=a)` + strings.Repeat("a{1000}", 201) + `"}`, payload: `"a"`, want: "cannot be checked"},
	} {
		err := mustParse(t, JSON, c.schema).Validate([]byte(c.payload))
		wantError(t, clip(c.schema+" "+c.payload, 200), err, c.want)
	}
}

// Release 0.6 accepts these changes.
func TestLookaroundRejectsNoNewVersion(t *testing.T) {
	const (
		texts = `"patternProperties":{"^(?!_)":{"type":"string"}}`
		code  = `"additionalProperties":false,"properties":{"code":{"type":"string","pattern":"^ab$"}}`
	)

	for _, c := range []struct {
		previous, next string
		policy         Policy
	}{
		{previous: code, next: code + `,"patternProperties":{"^(?!_)":{"pattern":"^a"}}`, policy: Strict},
		{previous: texts, next: texts + `,"properties":{"note":{"type":"string","maxLength":80}}`, policy: Lenient},
	} {
		previous, next := mustParse(t, JSON, "{"+c.previous+"}"), mustParse(t, JSON, "{"+c.next+"}")
		if reasons := Check(next, previous, Backward, c.policy); reasons != nil {
			t.Errorf("{%s} after {%s}: %q", c.next, c.previous, reasons)
		}
	}
}

func randomPattern(r *rand.Rand, depth int) string {
	if depth == 0 {
		atoms := []string{"a", "b", "é", "ab", "(?i:Aé)", ".", "[^a]", ""}
		return atoms[r.IntN(len(atoms))]
	}

	forms := []string{"%s%s", "(?:%s|%s)", "(%s)*%s", "%s(?:%s)+?", "(%s){1,2}%s", "%s(%s)?"}
	return fmt.Sprintf(forms[r.IntN(len(forms))], randomPattern(r, r.IntN(depth)), randomPattern(r, depth-1))
}

// Each pattern with lookaround must agree with RE2 on an equivalent one without it.
func TestLookaroundAgreesWithRE2(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	equivalents := []struct {
		lookaround, plain string
		negated           bool
	}{
		{lookaround: `^A(?=B)`, plain: `^AB`},
		{lookaround: `(?<=A)B$`, plain: `AB$`},
		{lookaround: `(?<=^A)(?=B$)`, plain: `^AB$`},
		{lookaround: `^(?=A(?=B\b))`, plain: `^AB\b`},
		{lookaround: `(?=B$(?<=^.*))(?<=A)`, plain: `AB$`},
		{lookaround: `^(?:(?=a).|(?!a)b){2}A`, plain: `^[ab]{2}A`},
		{lookaround: `^(?!AB)`, plain: `^AB`, negated: true},
		{lookaround: `(?<!AB)$`, plain: `AB$`, negated: true},
	}

	for range 200 {
		fill := strings.NewReplacer("A", randomPattern(r, 3), "B", randomPattern(r, 2)).Replace
		for _, e := range equivalents {
			source, plain := fill(e.lookaround), regexp.MustCompile(fill(e.plain))
			pattern := mustParse(t, JSON, fmt.Sprintf(`{"pattern":%q}`, source)).json.root.Pattern

			for range 20 {
				var text strings.Builder
				for range r.IntN(10) {
					text.WriteRune([]rune("aabé")[r.IntN(4)])
				}
				want := plain.MatchString(text.String()) != e.negated
				if got := pattern.MatchString(text.String()); got != want {
					t.Fatalf("%s on %q: got %v, want %v", source, &text, got, want)
				}
			}
		}
	}
}

func FuzzLookaround(f *testing.F) {
	f.Add(`^(?!^[-+.]*$)[+-]?0*\d*\.?\d*$`, "12.50")
	f.Add(`((?<=a(?!\b))*[]a]){2}`, "a\xff")
	f.Fuzz(func(t *testing.T, source, text string) {
		p := &jsonPattern{source: source}
		p.compileLookarounds(maxPatternSize)
		got := p.MatchString(text)

		plain, err := regexp.Compile(translatePattern(source))
		if err == nil && p.re != nil && got != plain.MatchString(text) {
			t.Fatalf("%q on %q: got %v, unlike RE2", source, text, got)
		}
	})
}

func TestSelfReferenceByURL(t *testing.T) {
	const rest = `"definitions":{"a":{}},"properties":{"a":{"$ref":"file://order#/definitions/a"}}}`
	_, err := Parse(JSON, "{"+rest, nil)
	wantError(t, "without $id", err, `"#/..."`)
	wantError(t, "without $id", err, "$id")

	mustParse(t, JSON, `{"$id":"file://order",`+rest)
	mustParse(t, JSON, "{"+strings.Replace(rest, "file://order", "", 1))
}
