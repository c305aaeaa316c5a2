package field

import (
	"math"
	"runtime"
	"sync"
	"weak"

	"github.com/sluicelog/sluice/log/schema/format"
	"github.com/sluicelog/sluice/log/selector"
)

// avroKind is an encoding. Types that are encoded alike share one.
type avroKind int8

const (
	avroNull avroKind = iota
	avroBoolean
	avroInteger
	avroFloat
	avroDouble
	avroBytes
	avroFixed
	avroEnum
	avroRecord
	avroArray
	avroMap
	avroUnion
)

var avroKinds = [...]struct {
	kind  avroKind
	width int
}{
	format.AvroNull: {avroNull, 0}, format.AvroBoolean: {avroBoolean, 1}, format.AvroFloat: {avroFloat, 4},
	format.AvroDouble: {avroDouble, 8}, format.AvroFixed: {avroFixed, 0},
	format.AvroInt: {avroInteger, variableWidth}, format.AvroLong: {avroInteger, variableWidth},
	format.AvroBytes: {avroBytes, variableWidth}, format.AvroString: {avroBytes, variableWidth},
	format.AvroEnum: {avroEnum, variableWidth}, format.AvroRecord: {avroRecord, variableWidth},
	format.AvroArray: {avroArray, variableWidth}, format.AvroMap: {avroMap, variableWidth},
	format.AvroUnion: {avroUnion, variableWidth},
}

// avroLogical is a logical type that changes the text of a value.
type avroLogical int8

const (
	avroPlain avroLogical = iota
	avroDate
	avroTimestamp
	avroDecimal
	avroUUID
	avroDuration
)

const (
	variableWidth = -1
	// maxWidth is more than any payload has, and stands for every larger width.
	maxWidth = math.MaxInt32 / 2
)

// avroType is the layout of a type's values. Skipping one takes a step only for bytes that it consumes (FD4): a type of
// constant width is one step, and a record's parts leave out the fields that take no bytes.
type avroType struct {
	kind    avroKind
	logical avroLogical
	typ     selector.FieldType
	width   int
	// parts are the branches of a union, or the types to skip for the fields of a record.
	parts     []*avroType
	fields    map[string]avroField
	items     *avroType
	symbols   [][]byte
	scale     int
	perMilli  int64
	unitNanos int64
}

type avroField struct {
	typ         *avroType
	partsBefore int
}

// layouts maps a weak pointer to an Avro schema to its *avroType, which is freed with the schema.
var layouts sync.Map

func layoutOf(schema *format.Schema) *avroType {
	key := weak.Make(schema)
	if t, ok := layouts.Load(key); ok {
		return t.(*avroType)
	}
	t, loaded := layouts.LoadOrStore(key, avroLayouts{}.of(schema.Avro()))
	if !loaded {
		runtime.AddCleanup(schema, func(key weak.Pointer[format.Schema]) { layouts.Delete(key) }, key)
	}
	return t.(*avroType)
}

type avroLayouts map[*format.AvroNode]*avroType

func (done avroLayouts) of(n *format.AvroNode) *avroType {
	if t := done[n]; t != nil {
		return t
	}
	t := &avroType{kind: avroKinds[n.Kind].kind, width: avroKinds[n.Kind].width}
	done[n] = t
	t.setLogical(n)
	switch t.kind {
	case avroFixed:
		t.width = min(n.Size, maxWidth)
	case avroEnum:
		for _, symbol := range n.Symbols {
			t.symbols = append(t.symbols, []byte(symbol))
		}
	case avroArray, avroMap:
		t.items = done.of(n.Items)
	case avroUnion:
		for _, branch := range n.Branches {
			t.parts = append(t.parts, done.of(branch))
		}
	case avroRecord:
		done.record(t, n)
	}
	return t
}

// record sets parts and width last, because a recursive type refers to the record before it is complete.
func (done avroLayouts) record(t *avroType, n *format.AvroNode) {
	var parts []*avroType
	width := 0
	t.fields = make(map[string]avroField, len(n.Fields))
	for _, f := range n.Fields {
		part := done.of(f.Type)
		t.fields[f.Name] = avroField{part, len(parts)}
		if part.kind == avroRecord && len(part.parts) == 1 {
			part = part.parts[0]
		}
		if part.width != 0 {
			parts = append(parts, part)
		}
		if width == variableWidth || part.width == variableWidth {
			width = variableWidth
		} else {
			width = min(width+part.width, maxWidth)
		}
	}
	t.parts, t.width = parts, width
}

func (t *avroType) setLogical(n *format.AvroNode) {
	switch n.Kind {
	case format.AvroInt, format.AvroLong, format.AvroFloat, format.AvroDouble:
		t.typ = selector.Number
	case format.AvroBytes, format.AvroFixed:
		t.typ = selector.Bytes
	}
	switch n.Logical {
	case "time-millis":
		t.typ = selector.MillisOfDay
	case "time-micros":
		t.typ = selector.MicrosOfDay
	case "duration":
		t.logical = avroDuration
	case "date":
		t.logical = avroDate
	case "timestamp-millis", "local-timestamp-millis":
		t.logical, t.perMilli, t.unitNanos = avroTimestamp, 1, 1e6
	case "timestamp-micros", "local-timestamp-micros":
		t.logical, t.perMilli, t.unitNanos = avroTimestamp, 1e3, 1e3
	case "timestamp-nanos", "local-timestamp-nanos":
		t.logical, t.perMilli, t.unitNanos = avroTimestamp, 1e6, 1
	case "decimal":
		t.logical, t.typ, t.scale = avroDecimal, selector.Number, n.Scale
	case "uuid":
		if n.Kind == format.AvroFixed && n.Size == 16 {
			t.logical = avroUUID
		}
	}
}
