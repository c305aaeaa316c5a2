package decode

import (
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/twmb/avro"
)

// Avro's own JSON encoding ignores logical types: it writes the decimal 123.45 as the bytes "09". The conversions in
// this file show values as a reader expects them.

// avroRecord keeps the field order of the schema.
type avroRecord struct {
	fields []avro.SchemaField
	values map[string]any
}

// avroConversions returns the options that make Schema.Decode produce the input of avroWriter. The library passes
// a record's name but not its fields, so fieldsOf looks them up.
func avroConversions(fieldsOf func(record string) []avro.SchemaField) []avro.SchemaOpt {
	const localLayout = "2006-01-02T15:04:05.999999999"
	const timeLayout = "15:04:05.999999"
	fromNanos := func(n int64) time.Time { return time.Unix(0, n) }
	fromDays := func(n int64) time.Time { return time.Unix(n*24*60*60, 0) }
	return []avro.SchemaOpt{
		avro.CustomType{AvroType: "record", Decode: convert(func(v map[string]any, n *avro.SchemaNode) avroRecord {
			return avroRecord{fieldsOf(n.Name), v}
		})},
		avro.CustomType{LogicalType: "decimal", Decode: convert(func(v []byte, n *avro.SchemaNode) json.Number {
			return json.Number(avro.RatFromBytes(v, n.Scale).FloatString(n.Scale))
		})},
		// A big-decimal stays bytes. Its scale is part of the value, so a few bytes could expand to thousands of digits.
		avro.CustomType{LogicalType: "big-decimal"},
		timeType[int32]("date", time.DateOnly, fromDays),
		timeType[int32]("time-millis", timeLayout, time.UnixMilli),
		timeType[int64]("time-micros", timeLayout, time.UnixMicro),
		timeType[int64]("local-timestamp-millis", localLayout, time.UnixMilli),
		timeType[int64]("local-timestamp-micros", localLayout, time.UnixMicro),
		timeType[int64]("local-timestamp-nanos", localLayout, fromNanos),
	}
}

// convert adapts f to CustomType.Decode. A value of another type keeps the library's representation.
func convert[From, To any](f func(From, *avro.SchemaNode) To) func(any, *avro.SchemaNode) (any, error) {
	return func(v any, n *avro.SchemaNode) (any, error) {
		if from, ok := v.(From); ok {
			return f(from, n), nil
		}
		return nil, avro.ErrSkipCustomType
	}
}

func timeType[N int32 | int64](logicalType, layout string, toTime func(int64) time.Time) avro.CustomType {
	return avro.CustomType{LogicalType: logicalType, Decode: convert(func(n N, _ *avro.SchemaNode) string {
		return toTime(int64(n)).UTC().Format(layout)
	})}
}

// avroWriter writes a decoded value as JSON. Bytes are base64, as in Protobuf's JSON.
type avroWriter struct {
	out []byte
	enc *json.Encoder // writes to out
	err error
}

func avroJSON(v any) ([]byte, error) {
	w := &avroWriter{}
	w.enc = json.NewEncoder(w)
	w.enc.SetEscapeHTML(false)
	w.value(v)
	return w.out, w.err
}

// Write receives one scalar from the encoder, and drops the newline that follows it.
func (w *avroWriter) Write(p []byte) (int, error) {
	w.out = append(w.out, p[:len(p)-1]...)
	return len(p), nil
}

func (w *avroWriter) value(v any) {
	switch v := v.(type) {
	case avroRecord:
		w.list('{', '}', len(v.fields), func(i int) { w.member(v.fields[i].Name, v.values) })
	case map[string]any:
		keys := slices.Sorted(maps.Keys(v))
		w.list('{', '}', len(keys), func(i int) { w.member(keys[i], v) })
	case []any:
		w.list('[', ']', len(v), func(i int) { w.value(v[i]) })
	default:
		if err := w.enc.Encode(avroScalar(v)); err != nil {
			w.err = err
		}
	}
}

func (w *avroWriter) list(open, end byte, n int, element func(i int)) {
	w.out = append(w.out, open)
	for i := range n {
		if i > 0 {
			w.out = append(w.out, ',')
		}
		element(i)
	}
	w.out = append(w.out, end)
}

func (w *avroWriter) member(name string, of map[string]any) {
	w.value(name)
	w.out = append(w.out, ':')
	w.value(of[name])
}

// avroScalar replaces the values that package json rejects or would write as an array or an object.
func avroScalar(v any) any {
	switch s := v.(type) {
	case time.Time:
		return s.Format(time.RFC3339Nano)
	case [16]byte:
		return fmt.Sprintf("%x-%x-%x-%x-%x", s[:4], s[4:6], s[6:8], s[8:10], s[10:])
	case avro.Duration:
		return s.String()
	case float32:
		if !finite(float64(s)) {
			return fmt.Sprint(s)
		}
	case float64:
		if !finite(s) {
			return fmt.Sprint(s)
		}
	}
	return v
}

func finite(f float64) bool { return !math.IsNaN(f) && !math.IsInf(f, 0) }
