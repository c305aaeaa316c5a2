package selector

import (
	"bytes"
	"cmp"
	"math"
	"strconv"
)

// decimal is a number: whole ones of 64 bits are exact, all others as precise as a float. Rounding keeps the order, so
// only numbers that round to the same float need their digits compared.
type decimal struct {
	whole bool
	i     int64
	f     float64
}

func whole(i int64) decimal { return decimal{whole: true, i: i} }

func (d decimal) compare(o decimal) int {
	if d.whole && o.whole {
		return cmp.Compare(d.i, o.i)
	}
	return cmp.Compare(d.float(), o.float())
}

func (d decimal) float() float64 {
	if d.whole {
		return float64(d.i)
	}
	return d.f
}

// maxDigits bounds what is tried as a number.
const maxDigits = 64

// parseNumber reads a number as SQL92 writes it: a sign, digits with a point, an exponent. There are
// no spaces, no hexadecimal numbers and no infinity.
func parseNumber(b []byte) (decimal, bool) {
	digits := b
	negative := len(b) > 0 && b[0] == '-'
	if negative || len(b) > 0 && b[0] == '+' {
		digits = b[1:]
	}
	if len(digits) == 0 || len(b) > maxDigits || !isDigit(digits[0]) && digits[0] != '.' {
		return decimal{}, false
	}
	n := int64(0)
	for _, c := range digits {
		if !isDigit(c) || len(digits) > 18 {
			return parseFloat(b)
		}
		n = 10*n + int64(c-'0')
	}
	if negative {
		n = -n
	}
	return whole(n), true
}

func parseFloat(b []byte) (decimal, bool) {
	whole := true
	for i, c := range b {
		switch {
		case isDigit(c):
		case c == '.' || c == 'e' || c == 'E':
			whole = false
		case (c == '+' || c == '-') && (i == 0 || b[i-1]|0x20 == 'e'):
		default:
			return decimal{}, false
		}
	}
	// ParseInt allocates its error.
	if d := bytes.TrimLeft(b, "+-0"); whole && (len(d) < 19 || len(d) == 19 && string(d) <= "9223372036854775808") {
		if n, err := strconv.ParseInt(string(b), 10, 64); err == nil {
			return decimal{whole: true, i: n}, true
		}
	}
	f, err := strconv.ParseFloat(string(b), 64)
	return decimal{f: f}, err == nil
}

// maxTypedDigits bounds the text of a field whose type is a number, and of a literal for it.
const maxTypedDigits = 512

// parseTypedNumber is parseNumber for a text that is meant as a number. It also reads long decimals and infinities.
func parseTypedNumber(b []byte) (decimal, bool) {
	switch {
	case string(b) == "+Inf":
		return decimal{f: math.Inf(1)}, true
	case string(b) == "-Inf":
		return decimal{f: math.Inf(-1)}, true
	case len(b) > maxDigits && len(b) <= maxTypedDigits:
		return parseFloat(b)
	}
	return parseNumber(b)
}

// significant splits a finite number into sign * digits * 10^exponent. The digits neither start nor end with a zero.
func significant(buf, text []byte) (sign int, digits []byte, exponent int64) {
	fraction := false
	for i, c := range text {
		if c|0x20 == 'e' {
			written, _ := strconv.ParseInt(string(text[i+1:]), 10, 62) // An overflow gives the maximum.
			exponent += written
			break
		}
		if fraction {
			exponent--
		}
		if fraction = fraction || c == '.'; isDigit(c) && (c != '0' || len(buf) > 0) {
			buf = append(buf, c)
		}
	}
	if digits, sign = bytes.TrimRight(buf, "0"), 1; len(digits) == 0 {
		return 0, digits, 0
	} else if text[0] == '-' {
		sign = -1
	}
	return sign, digits, exponent + int64(len(buf)-len(digits))
}

func compareDigits(a, b []byte) int {
	var bufA, bufB [maxDigits]byte
	signA, x, exponentA := significant(bufA[:0], a)
	signB, y, exponentB := significant(bufB[:0], b)
	return cmp.Or(cmp.Compare(signA, signB), signA*cmp.Compare(exponentA+int64(len(x)), exponentB+int64(len(y))), signA*bytes.Compare(x, y))
}

// canonical returns the spelling that all equal numbers share. buf must be empty.
func canonical(buf, text []byte) []byte {
	sign, out, exponent := significant(buf, text)
	switch {
	case sign == 0 && bytes.IndexByte(text, '0') < 0: // NaN or an infinity
		return append(out, text...)
	case sign == 0:
		return append(out, '0')
	case sign < 0:
		out = append(out, 0)
		copy(out[1:], out)
		out[0] = '-'
	}
	if exponent != 0 {
		out = strconv.AppendInt(append(out, 'e'), exponent, 10)
	}
	return out
}
