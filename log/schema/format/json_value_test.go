package format

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"math/big"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"
)

func normalize(text string) (string, bool) {
	normal, ok := new(Normalizer).Normalize([]byte(text))
	return string(normal), ok
}

// decimal is a number whose digits neither begin nor end with a zero, or zero if it has none.
type decimal struct {
	negative bool
	digits   string
	power    int
}

// speller draws JSON values from few parts, so that many are nearly equal, and spells them at random.
type speller struct{ *rand.Rand }

func (s speller) pick(choices ...string) string { return choices[s.IntN(len(choices))] }

func (s speller) text() string {
	return s.pick("", "a", "1", "e", "ü", "u\u0308", "😀", "\ufffd") + s.pick("", "", `"`, `\`, "/", "\n", "\x00", `\22;`, ",", "true")
}

func (s speller) value(depth int) any {
	switch kind := s.IntN(4 + 2*min(depth, 1)); kind {
	case 0:
		return []any{nil, true, false, decimal{}}[s.IntN(4)]
	case 1:
		return s.text()
	case 2, 3:
		digits := s.pick("1", "11", "101", "9007199254740992", "9007199254740993", "100000000000000000000000000001")
		return decimal{negative: s.IntN(4) == 0, digits: digits, power: []int{0, 0, 1, -1, 400, -400}[s.IntN(6)]}
	case 4:
		items := []any{}
		for range s.IntN(3) {
			items = append(items, s.value(depth-1))
		}
		return items
	}
	members := map[string]any{}
	for range s.IntN(4) {
		members[s.text()] = s.value(depth - 1)
	}
	return members
}

func (s speller) spell(value any) string {
	var text string
	var parts []string
	switch v := value.(type) {
	case string:
		text = s.spellString(v)
	case decimal:
		text = s.spellNumber(v)
	case []any:
		for _, item := range v {
			parts = append(parts, s.spell(item))
		}
		text = "[" + strings.Join(parts, ",") + s.pick("", " ") + "]"
	case map[string]any:
		names := slices.Sorted(maps.Keys(v))
		s.Shuffle(len(names), reflect.Swapper(names))
		for _, name := range names {
			if s.IntN(8) == 0 {
				parts = slices.Insert(parts, 0, s.spell(name)+":"+s.spell(s.value(1)))
			}
			parts = append(parts, s.spell(name)+":"+s.spell(v[name]))
		}
		text = "{" + strings.Join(parts, ",") + s.pick("", " ") + "}"
	case bool:
		text = fmt.Sprint(v)
	default:
		text = "null"
	}
	return s.pick("", "", " ", "\r\n\t") + text + s.pick("", "", " ", "\n")
}

func (s speller) spellString(v string) string {
	text := `"`
	for _, c := range v {
		plain, _ := json.Marshal(string(c))
		switch {
		case s.IntN(3) == 0:
			for _, unit := range utf16.Encode([]rune{c}) {
				text += fmt.Sprintf(s.pick(`\u%04x`, `\u%04X`), unit)
			}
		case c == '/':
			text += s.pick("/", `\/`)
		default:
			text += string(plain[1 : len(plain)-1])
		}
	}
	return text + `"`
}

func (s speller) spellNumber(v decimal) string {
	if v.digits == "" {
		return s.pick("0", "-0", "0.0", "-0.00", "0e5", "0E-99999999999999999999999")
	}

	zeros := s.IntN(3)
	digits := v.digits + strings.Repeat("0", zeros)
	places := s.IntN(len(digits) + 3)
	digits = strings.Repeat("0", max(places+1-len(digits), 0)) + digits
	text := strings.TrimSuffix(digits[:len(digits)-places]+"."+digits[len(digits)-places:], ".")
	if power := v.power - zeros + places; power != 0 || s.IntN(2) == 0 {
		text += fmt.Sprintf(s.pick("e%d", "E%+d", "e%025d"), power)
	}
	if v.negative {
		return "-" + text
	}
	return text
}

func TestSpellingsAreEqualExactlyIfTheirValuesAre(t *testing.T) {
	s := speller{rand.New(rand.NewPCG(1, 2))}
	values := make(map[string]any)
	var reused Normalizer

	for range 5000 {
		value := s.value(s.IntN(4))
		a, b := s.spell(value), s.spell(value)
		normal, ok := normalize(a)
		if other, _ := reused.Normalize([]byte(b)); !ok || normal != string(other) {
			t.Fatalf("%s and %s give %q and %q", a, b, normal, other)
		}
		if earlier, seen := values[normal]; seen && !reflect.DeepEqual(earlier, value) {
			t.Fatalf("%#v and %#v both give %q", earlier, value, normal)
		}
		values[normal] = value
	}
}

func TestNormalizeExtremeTexts(t *testing.T) {
	long := strings.Repeat("0", 100_000)
	for _, c := range []struct {
		a, b  string
		equal bool
	}{
		{"7", "7." + long, true},
		{"7", "7" + long + "e-100000", true},
		{"7", "7e" + long, true},
		{"7", "\ufeff7", true},
		{"1e999999999999999999", "10e999999999999999998", true},
		{"7", "7." + long + "1", false},
		{"1e400", "1e401", false},
		{"0", "1e-400", false},
		{"7", `"7"`, false},
		{`"\ud800"`, `"\ud801"`, false},
		{`"\ud800"`, `"\ufffd"`, false},
		{`"\ud800\u0041"`, `"\uD800A"`, true},
		{`{"id":7,"id":8}`, `{"id":7}`, false},
	} {
		a, okA := normalize(c.a)
		b, okB := normalize(c.b)
		if !okA || !okB || (a == b) != c.equal {
			t.Errorf("%.40s and %.40s give %.40q and %.40q", c.a, c.b, a, b)
		}
	}

	deep := func(n int) string { return strings.Repeat("[", n) + strings.Repeat("]", n) }
	for _, text := range []string{"", "07", "7 7", "\"\xfc\"", "1e1" + long, "1e-9223372036854775808", deep(MaxDepth + 1), deep(1 << 20)} {
		if normal, ok := normalize(text); ok {
			t.Errorf("%.40q gives %.40q", text, normal)
		}
	}
}

func TestNormalizerKeepsToItsCost(t *testing.T) {
	for _, text := range []string{"{" + strings.Repeat(`"":1,`, 20_000) + `"":1}`, "[" + strings.Repeat("1,", 50_000) + "1]"} {
		var n Normalizer
		n.Normalize([]byte(text))
		held := cap(n.out) + cap(n.scratch) + cap(n.members)*int(reflect.TypeFor[memberSpan]().Size())
		if 2*held > NormalizerByteCost*len(text) { // A slice exists twice while it grows.
			t.Errorf("%d bytes of %.20s take %d", len(text), text, held)
		}
	}
}

// exactValue decodes a text with package json. It fails where that loses information or takes long.
func exactValue(text []byte) (value any, ok bool) {
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	if checkJSON(text, MaxDepth) != nil || d.Decode(&value) != nil {
		return nil, false
	}

	var exact func(any) any
	exact = func(value any) any {
		switch v := value.(type) {
		case json.Number:
			number, _ := new(big.Rat).SetString(string(v))
			return json.Number(number.String())
		case []any:
			for i := range v {
				v[i] = exact(v[i])
			}
		case map[string]any:
			for name := range v {
				v[name] = exact(v[name])
			}
		}
		return value
	}
	return exact(value), !strings.Contains(fmt.Sprint(value), "\ufffd")
}

func FuzzNormalize(f *testing.F) {
	f.Add([]byte(`{"a":[1.50,"\ud83d\ude00"],"b":null}`), []byte(`{"b":null, "a":[15e-1,"😀"]}`))
	f.Add([]byte(`{"":1,"\"":-0}`), []byte(`{"\"":0,"":1e1}`))
	f.Fuzz(func(t *testing.T, a, b []byte) {
		normalA, okA := normalize(string(a))
		normalB, okB := normalize(string(b))
		valueA, knownA := exactValue(a)
		valueB, knownB := exactValue(b)
		if knownA && knownB && (!okA || !okB || (normalA == normalB) != reflect.DeepEqual(valueA, valueB)) {
			t.Errorf("%s and %s give %q and %q", a, b, normalA, normalB)
		}
	})
}
