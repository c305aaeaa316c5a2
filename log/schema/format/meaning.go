package format

import (
	"regexp"
	"strconv"
	"strings"
)

// Meaning is a text that is equal for all spellings of an Avro or JSON schema: unlike NormalForm, it has the values of
// numbers. It is empty for Protobuf, whose NormalForm is such a text. A registry stores its hash, so it must not change.
func (s *Schema) Meaning() string {
	switch s.typ {
	case Avro:
		return printAvro(s.avro.root, avroStyle{sorted: true, byValue: true})
	case JSON:
		return string(s.json.document.append(nil, jsonStyle{sorted: true, byValue: true}))
	}
	return ""
}

// SameMeaning reports whether two texts spell one schema. A text that corrects a flaw is another schema.
func (s *Schema) SameMeaning(other *Schema) bool {
	return s.meaning() == other.meaning() && (s.flaw == nil) == (other.flaw == nil)
}

var numberStart = regexp.MustCompile(`[:,\[]-?\d`)

// MayHaveNumbers is false only if NormalForm is the same for all spellings of an Avro or JSON schema.
func (s *Schema) MayHaveNumbers() bool {
	return s.typ != Protobuf && numberStart.MatchString(s.canonical)
}

// numberValue returns one spelling for all JSON numbers with the value of a literal. Unless that is long, it is the usual one.
func numberValue(literal string) string {
	const maxZeros = 20
	mantissa, suffix, _ := strings.Cut(strings.ToLower(literal), "e")
	exponent, _ := strconv.Atoi(suffix) // checkJSON has bounded it, and a missing one is 0.
	unsigned := strings.TrimPrefix(mantissa, "-")
	sign := mantissa[:len(mantissa)-len(unsigned)]
	whole, fraction, _ := strings.Cut(unsigned, ".")
	significant := strings.TrimLeft(whole+fraction, "0")
	digits := strings.TrimRight(significant, "0")
	switch point := len(significant) - len(fraction) + exponent; { // The value is 0.digits times 10^point.
	case digits == "":
		return "0"
	case point < -maxZeros || point > len(digits)+maxZeros:
		return sign + "0." + digits + "e" + strconv.Itoa(point)
	case point <= 0:
		return sign + "0." + strings.Repeat("0", -point) + digits
	case point < len(digits):
		return sign + digits[:point] + "." + digits[point:]
	default:
		return sign + digits + strings.Repeat("0", point-len(digits))
	}
}
