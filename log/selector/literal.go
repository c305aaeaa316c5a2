package selector

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// FieldType says how a Literal is read when it is compared with a Scalar.
type FieldType int8

// The types. The text of a FieldValue is a number for all but Untyped and Bytes.
const (
	// Untyped is compared as text.
	Untyped FieldType = iota
	// Bytes equal a literal that holds them, or their base64.
	Bytes
	// Number is an integer, a decimal or a float, which may be NaN, +Inf or -Inf.
	Number
	// MillisOfDay and MicrosOfDay are times of day, such as 09:30:00.25.
	MillisOfDay
	MicrosOfDay
	// Seconds is a duration, such as 1.5s.
	Seconds

	instant // of the kind Time
	fieldTypes
)

// Literal is a quoted text of a filter, or the value of a lookup. The type of a field varies with the record's schema,
// so a Literal holds its value in every type that can read it.
type Literal struct {
	text []byte
	as   [fieldTypes]value // absent if the type cannot read the text
	// zoned marks a time that the former rules could read too.
	zoned bool
}

// NewLiteral reads a value in the notation in which records are printed.
func NewLiteral(text []byte) *Literal {
	l, s := &Literal{text: text}, string(text)
	if b, err := base64.StdEncoding.Strict().DecodeString(s); err == nil && !strings.ContainsAny(s, "\r\n") {
		l.as[Bytes] = value{form: exact, b: b}
	}
	number := numberOf(s)
	for t := Number; t < fieldTypes; t++ {
		l.as[t] = number
	}
	if seconds, ok := strings.CutSuffix(s, "s"); ok {
		l.as[Seconds] = numberOf(seconds)
	}
	if t, err := time.Parse(time.TimeOnly, s); err == nil {
		nanos := t.AddDate(1970, 0, 0).UnixNano()
		l.as[MillisOfDay], l.as[MicrosOfDay] = numberOf(fmt.Sprint(nanos, "e-6")), numberOf(fmt.Sprint(nanos, "e-3"))
	}
	for _, layout := range [...]string{time.RFC3339Nano, time.DateOnly, "2006-01-02T15:04:05"} {
		if t, err := ParseTime(layout, s); err == nil && time.UnixMilli(t.UnixMilli()).Unix() == t.Unix() {
			l.as[instant] = numberOf(strconv.FormatInt(t.UnixMilli(), 10))
			l.as[instant].typ, l.as[instant].nanos = instant, int32(t.Nanosecond()%1e6)
			_, l.zoned = parseTime(text)
		}
	}
	return l
}

func numberOf(text string) value {
	switch text {
	case "Infinity":
		text = "+Inf"
	case "-Infinity":
		text = "-Inf"
	}
	if n, ok := parseTypedNumber([]byte(text)); ok {
		return value{form: numeric, b: []byte(text), n: n}
	}
	return value{}
}

// ParseTime is time.Parse for every year that time.Time.Format prints, also a negative one or one above 9999.
func ParseTime(layout, text string) (time.Time, error) {
	end := strings.IndexByte(text[min(1, len(text)):], '-') + 1
	year, err := strconv.ParseInt(text[:end], 10, 31)
	if err != nil || end <= 4 {
		return time.Parse(layout, text)
	}
	shift := (year/400 - 5) * 400 // The calendar repeats every 400 years.
	t, err := time.Parse(layout, strconv.FormatInt(year-shift, 10)+text[end:])
	return t.UTC().AddDate(int(shift), 0, 0), err
}

// Equal reports whether a filter would take a field as equal to the literal.
func (l *Literal) Equal(field FieldValue) bool {
	c, known, _ := new(comparer).order(field.value(), value{form: exact, b: l.text, literal: l})
	return known && c == 0
}

// IndexTexts returns texts of which an index holds at least one for every field that equals the literal.
func (l *Literal) IndexTexts() [][]byte {
	texts := [][]byte{l.text}
	for _, v := range l.as {
		if v.form != absent {
			texts = append(texts, v.b)
		}
		if v.form == numeric {
			texts = append(texts, IndexSpelling(nil, v.b))
		}
	}
	slices.SortFunc(texts, bytes.Compare)
	return slices.CompactFunc(texts, bytes.Equal)
}

// orderLiteral compares a field that has a type with a literal.
func (c *comparer) orderLiteral(v *value, l *Literal) (order int, known, differ bool) {
	c.revised = true
	switch as := &l.as[v.typ]; {
	case v.typ == Bytes && as.form != absent && bytes.Equal(v.b, as.b):
		return 0, true, false
	case v.typ == Bytes, c.former && !l.zoned:
		return bytes.Compare(v.b, l.text), true, false
	case as.form != absent && v.parse():
		return c.numbers(v, as), true, false
	case bytes.Equal(v.b, l.text): // NaN
		return 0, true, false
	}
	c.bad = c.bad || v.typ != Number
	return 0, false, true
}

// literalSet holds the literals of an IN list, by the types that can read them.
type literalSet [fieldTypes]map[string]bool

func (s *literalSet) add(l *Literal) {
	for t, v := range l.as {
		if s[t] == nil {
			s[t] = map[string]bool{}
		}
		if v.form != absent {
			s[t][string(setKey(nil, FieldType(t), v.b))] = true
		}
	}
}

func (s *literalSet) has(v *value) bool {
	var buf [maxDigits]byte
	return len(s[v.typ]) > 0 && s[v.typ][string(setKey(buf[:0], v.typ, v.b))]
}

func setKey(buf []byte, t FieldType, text []byte) []byte {
	if t == Bytes {
		return text
	}
	return canonical(buf, text)
}
