package field

import (
	"encoding/hex"
	"math"
	"slices"
	"strconv"

	"github.com/sluicelog/sluice/log/selector"
)

var (
	missing   = selector.FieldValue{}
	malformed = selector.FieldValue{Kind: selector.Malformed}
	composite = selector.FieldValue{Kind: selector.Composite}
)

func scalar(text []byte) selector.FieldValue {
	return selector.FieldValue{Kind: selector.Scalar, Text: text}
}

// The limits of a decimal. A larger one is malformed.
const (
	maxDecimalBytes = 64
	maxScale        = 200
)

// printer writes values as text. Each result is valid until the next call.
type printer struct{ buf []byte }

func (p *printer) keep(text []byte) selector.FieldValue {
	p.buf = text
	return scalar(text)
}

func (p *printer) number(text []byte) selector.FieldValue {
	p.buf = text
	return selector.FieldValue{Kind: selector.Scalar, Type: selector.Number, Text: text}
}

func (p *printer) signed(n int64) selector.FieldValue {
	return p.number(strconv.AppendInt(p.buf[:0], n, 10))
}

func (p *printer) unsigned(n uint64) selector.FieldValue {
	return p.number(strconv.AppendUint(p.buf[:0], n, 10))
}

func (p *printer) boolean(b bool) selector.FieldValue {
	return p.keep(strconv.AppendBool(p.buf[:0], b))
}

// float writes the shortest text that reads back as f, with an exponent only where JSON encoders use one.
func (p *printer) float(f float64, bits int) selector.FieldValue {
	notation := byte('f')
	if size := math.Abs(f); size != 0 && size < 1e-6 || size >= 1e21 {
		notation = 'e'
	}
	return p.number(strconv.AppendFloat(p.buf[:0], f, notation, -1, bits))
}

func (p *printer) time(millis, nanos int64) selector.FieldValue {
	return selector.FieldValue{Kind: selector.Time, Text: p.signed(millis).Text, Nanos: int32(nanos)}
}

// seconds writes a Protobuf duration. Both parts have its sign.
func (p *printer) seconds(whole, nanos int64) selector.FieldValue {
	text := p.buf[:0]
	if whole < 0 || nanos < 0 {
		text, whole, nanos = append(text, '-'), -whole, -nanos
	}
	text = strconv.AppendInt(text, whole, 10)
	point := len(text)
	p.buf = strconv.AppendInt(text, 1e9+nanos, 10)
	p.buf[point] = '.'
	return selector.FieldValue{Kind: selector.Scalar, Type: selector.Seconds, Text: p.buf, Former: &composite}
}

func floorDiv(n, d int64) int64 {
	if n%d < 0 {
		return n/d - 1
	}
	return n / d
}

func (p *printer) uuid(b []byte) selector.FieldValue {
	text := hex.AppendEncode(p.buf[:0], b[:4])
	for _, part := range [...][]byte{b[4:6], b[6:8], b[8:10], b[10:]} {
		text = hex.AppendEncode(append(text, '-'), part)
	}
	return p.keep(text)
}

// decimal writes a big-endian two's complement integer, divided by 10 to the power of scale.
func (p *printer) decimal(unscaled []byte, scale int) selector.FieldValue {
	if len(unscaled) > maxDecimalBytes || scale > maxScale || scale < -maxScale {
		return malformed
	}
	var space [maxDecimalBytes]byte
	size := space[:copy(space[:], unscaled)]
	negative := len(size) > 0 && size[0] >= 0x80
	if negative {
		for i, carry := len(size)-1, uint(1); i >= 0; i-- {
			carry += uint(^size[i])
			size[i], carry = byte(carry), carry>>8
		}
	}
	text := p.buf[:0] // the last digit first
	for {
		for len(size) > 0 && size[0] == 0 {
			size = size[1:]
		}
		if len(size) == 0 && len(text) > max(scale, 0) {
			break
		}
		rest := uint(0)
		for i, b := range size {
			rest = rest<<8 | uint(b)
			size[i], rest = byte(rest/10), rest%10
		}
		text = append(text, '0'+byte(rest))
	}
	if scale > 0 {
		text = slices.Insert(text, scale, '.')
	}
	if negative {
		text = append(text, '-')
	}
	slices.Reverse(text)
	for ; scale < 0 && text[0] != '0'; scale++ {
		text = append(text, '0')
	}
	return p.number(text)
}
