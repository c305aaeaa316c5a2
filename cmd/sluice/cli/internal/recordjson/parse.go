package recordjson

import (
	"bytes"
	"encoding/base64"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Line is a parsed Row.
type Line struct {
	// Record has no topic, the partition -1 or the zero time if the line lacks that field.
	Record *kgo.Record
	Decoded
}

var errIncomplete = errors.New("the JSON object is incomplete; the input may be truncated, and must have one record on each line")

// Parse reads one line. Only the field "value" is required, because a missing one would be stored as a tombstone.
func Parse(line []byte) (Line, error) {
	p := parser{jsontext.NewDecoder(bytes.NewBuffer(line))}
	parsed, err := p.record()
	syntax, malformed := errors.AsType[*jsontext.SyntacticError](err)
	switch {
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return Line{}, errIncomplete
	case errors.Is(err, jsontext.ErrDuplicateName):
		return Line{}, fmt.Errorf("field %.60q appears twice", strings.TrimPrefix(string(syntax.JSONPointer), "/"))
	case malformed && jsontext.Value(line).IsValid(jsontext.AllowInvalidUTF8(true)):
		return Line{}, errors.New("the text is not valid UTF-8; other bytes need base64")
	case malformed:
		return Line{}, fmt.Errorf("invalid JSON at byte %d: %w", syntax.ByteOffset+1, syntax.Err)
	case err != nil:
		return Line{}, err
	case len(bytes.Trim(line[p.InputOffset():], " \t\r\n")) > 0:
		return Line{}, errors.New("text follows the JSON object; put one record on each line")
	}
	return parsed, nil
}

// parser reads tokens, so that it rejects null for a number and can name the field of each error.
type parser struct{ *jsontext.Decoder }

// part is a key or a value with its encoding.
type part struct {
	text     *string
	encoding string
	given    bool
}

func (p parser) record() (line Line, err error) {
	var key, value part
	r := &kgo.Record{Partition: -1}
	line.Record = r

	err = p.object(func(name string) (err error) {
		switch name {
		case "topic":
			r.Topic, err = p.scalar(jsontext.KindString, "a string")
		case "partition":
			r.Partition, err = p.partition()
		case "timestamp_ms":
			r.Timestamp, err = p.timestamp()
		case "key":
			err = p.text(&key)
		case "key_encoding":
			key.encoding, err = p.scalar(jsontext.KindString, "a string")
		case "key_decoded":
			line.KeyDecoded, err = p.boolean()
		case "value":
			err = p.text(&value)
		case "value_encoding":
			value.encoding, err = p.scalar(jsontext.KindString, "a string")
		case "value_decoded":
			line.ValueDecoded, err = p.boolean()
		case "headers":
			r.Headers, err = p.headers()
		case "offset", "timestamp_type", "delivery_count": // The broker sets these.
			err = p.SkipValue()
		case "tstype", "payload":
			err = fmt.Errorf("%w; the format of kcat -J is not supported, so save the records with sluice consume -J --raw", errUnknownField)
		default:
			err = errUnknownField
		}
		return err
	})
	if err != nil {
		return line, err
	}

	key.given = true
	if r.Key, err = key.bytes("key"); err != nil {
		return line, err
	}
	r.Value, err = value.bytes("value")
	return line, err
}

var errUnknownField = errors.New("sluice consume -J writes no such field")

func (p parser) headers() (all []kgo.RecordHeader, err error) {
	if err := p.open(jsontext.KindBeginArray, "a JSON array"); err != nil {
		return nil, err
	}

	for p.PeekKind() != jsontext.KindEndArray {
		h, err := p.header()
		if err != nil {
			return nil, fmt.Errorf("header %d: %w", len(all)+1, err)
		}
		all = append(all, h)
	}

	_, err = p.ReadToken()
	return all, err
}

func (p parser) header() (h kgo.RecordHeader, err error) {
	var key, value part
	exactKey := part{encoding: base64Encoding}
	err = p.object(func(name string) (err error) {
		switch name {
		case "key":
			err = p.text(&key)
		case "key_base64":
			err = p.text(&exactKey)
		case "value":
			err = p.text(&value)
		case "value_encoding":
			value.encoding, err = p.scalar(jsontext.KindString, "a string")
		default:
			err = errUnknownField
		}
		return err
	})
	if err != nil {
		return h, err
	}

	if exactKey.given {
		key = exactKey
	}
	if key.text == nil {
		return h, errors.New(`it needs a string in the field "key"`)
	}
	name, err := key.bytes("key")
	if err != nil {
		return h, err
	}

	h.Key = string(name)
	h.Value, err = value.bytes("value")
	return h, err
}

// object calls field to read the value of each name.
func (p parser) object(field func(name string) error) error {
	if err := p.open(jsontext.KindBeginObject, "a JSON object"); err != nil {
		return err
	}

	for p.PeekKind() != jsontext.KindEndObject {
		name, err := p.scalar(jsontext.KindString, "a field's name")
		if err != nil {
			return err
		}
		if err := field(name); err != nil {
			return fmt.Errorf("field %.60q: %w", name, err)
		}
	}

	_, err := p.ReadToken()
	return err
}

func (p parser) open(kind jsontext.Kind, want string) error {
	token, err := p.ReadToken()
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return err
	}
	if token.Kind() != kind {
		return errors.New("expected " + want)
	}
	return nil
}

// scalar returns the text of a string or a number.
func (p parser) scalar(kind jsontext.Kind, want string) (string, error) {
	token, err := p.ReadToken()
	if err == nil && token.Kind() != kind {
		err = errors.New("expected " + want)
	}
	return token.String(), err
}

func (p parser) boolean() (bool, error) {
	token, err := p.ReadToken()
	if err == nil && token.Kind() != jsontext.KindTrue && token.Kind() != jsontext.KindFalse {
		err = errors.New("expected true or false")
	}
	return token.Kind() == jsontext.KindTrue, err
}

func (p parser) integer(bits int) (int64, error) {
	number, err := p.scalar(jsontext.KindNumber, "an integer")
	if err != nil {
		return 0, err
	}

	n, err := strconv.ParseInt(number, 10, bits)
	if err != nil {
		return 0, fmt.Errorf("%.30s is not an integer of %d bits", number, bits)
	}
	return n, nil
}

func (p parser) partition() (int32, error) {
	n, err := p.integer(32)
	if n < 0 {
		return 0, fmt.Errorf("%d is negative", n)
	}
	return int32(n), err
}

func (p parser) timestamp() (time.Time, error) {
	ms, err := p.integer(64)
	at := time.UnixMilli(ms)
	if at.IsZero() { // franz-go would send the current time. It drops the nanosecond.
		at = at.Add(time.Nanosecond)
	}
	return at, err
}

func (p parser) text(into *part) error {
	token, err := p.ReadToken()
	into.given = true
	if token.Kind() == jsontext.KindString {
		into.text = new(token.String())
	} else if err == nil && token.Kind() != jsontext.KindNull {
		err = errors.New("expected a string or null")
	}
	return err
}

// bytes returns nil only for null.
func (t part) bytes(name string) ([]byte, error) {
	switch {
	case !t.given:
		return nil, fmt.Errorf("field %q is missing; it may be null", name)
	case t.encoding != "" && t.encoding != base64Encoding:
		return nil, fmt.Errorf("the %s has the unknown encoding %.30q; only base64 is supported", name, t.encoding)
	case t.text == nil:
		return nil, nil
	case t.encoding == "":
		return append([]byte{}, *t.text...), nil
	}

	decoded, err := base64.StdEncoding.DecodeString(*t.text)
	if err != nil {
		return nil, fmt.Errorf("the %s has %w", name, err)
	}
	return decoded, nil
}
