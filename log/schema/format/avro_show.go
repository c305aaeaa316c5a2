package format

import (
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/twmb/avro"
)

// Shown returns a scalar for package json to print, in the notation that Schema.Encode reads. number is the value of an
// int or long or the index of a symbol, and raw holds the bytes of any other type.
func (n *AvroNode) Shown(number int64, raw []byte) any {
	switch {
	case n.Kind == AvroNull:
		return nil
	case n.Kind == AvroBoolean:
		return raw[0] == 1
	case n.Kind == AvroEnum:
		return n.Symbols[number]
	case n.Kind == AvroString:
		return string(raw)
	case n.Kind == AvroFloat:
		return shownFloat(math.Float32frombits(binary.LittleEndian.Uint32(raw)))
	case n.Kind == AvroDouble:
		return shownFloat(math.Float64frombits(binary.LittleEndian.Uint64(raw)))
	case n.Kind == AvroInt, n.Kind == AvroLong:
		return shownInteger(n.Logical, number)
	case n.Logical == "decimal":
		return json.Number(avro.RatFromBytes(raw, n.Scale).FloatString(n.Scale))
	case n.Logical == "uuid":
		return GUID(raw).String()
	case n.Logical == "duration":
		return avro.DurationFromBytes(raw).String()
	}
	// A big-decimal stays bytes. Its scale is part of the value, so a few bytes could expand to thousands of digits.
	return base64.StdEncoding.EncodeToString(raw)
}

func shownFloat[F float32 | float64](f F) any {
	if math.IsNaN(float64(f)) || math.IsInf(float64(f), 0) {
		return fmt.Sprint(f)
	}
	return f
}

func shownInteger(logical string, n int64) any {
	layout, t := time.RFC3339Nano, time.Unix(0, n)
	switch {
	case logical == "":
		return n
	case logical == "date":
		layout, t = time.DateOnly, time.Unix(n*24*60*60, 0)
	case strings.HasSuffix(logical, "-millis"):
		t = time.UnixMilli(n)
	case strings.HasSuffix(logical, "-micros"):
		t = time.UnixMicro(n)
	}
	if strings.HasPrefix(logical, "time-") {
		if n < 0 || t.Unix() >= 24*60*60 {
			return n
		}
		layout = "15:04:05.999999"
	} else if strings.HasPrefix(logical, "local-") {
		layout = "2006-01-02T15:04:05.999999999"
	}
	return t.UTC().Format(layout)
}
