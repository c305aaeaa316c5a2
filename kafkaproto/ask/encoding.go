package ask

import (
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"strconv"
	"unicode/utf8"
)

// Encoding is how bytes are written as text. Auto is text where the bytes are UTF-8, else base64.
type Encoding string

// The encodings. Int32 and Int64 are the numbers of Java's IntegerSerializer and LongSerializer.
const (
	Auto   Encoding = ""
	Text   Encoding = "text"
	Base64 Encoding = "base64"
	Hex    Encoding = "hex"
	Int32  Encoding = "int32"
	Int64  Encoding = "int64"
)

// Encodings lists those that have a name.
var Encodings = []Encoding{Text, Base64, Hex, Int32, Int64}

// ParseEncoding reads the name of an encoding; "" is Auto.
func ParseEncoding(s string) (Encoding, error) {
	if s == "" || s == "auto" {
		return Auto, nil
	}
	for _, e := range Encodings {
		if string(e) == s {
			return e, nil
		}
	}
	return "", fmt.Errorf("unknown encoding %q: expected one of %v", s, Encodings)
}

// Decode gives the bytes that text stands for. Auto takes text for itself.
func (e Encoding) Decode(text string) ([]byte, error) {
	var b []byte
	var err error
	switch e {
	case Auto, Text:
		return []byte(text), nil
	case Base64:
		b, err = base64.StdEncoding.DecodeString(text)
	case Hex:
		b, err = hex.DecodeString(text)
	case Int32:
		var n int64
		n, err = strconv.ParseInt(text, 10, 32)
		b = binary.BigEndian.AppendUint32(nil, uint32(n))
	case Int64:
		var n int64
		n, err = strconv.ParseInt(text, 10, 64)
		b = binary.BigEndian.AppendUint64(nil, uint64(n))
	default:
		err = fmt.Errorf("no such encoding")
	}
	if err != nil {
		return nil, fmt.Errorf("%q is not %s", text, e)
	}
	return b, nil
}

// Encode writes bytes as text and tells in which encoding. Bytes that are no number of that kind, or no
// UTF-8, are written as Auto would.
func (e Encoding) Encode(b []byte) (string, Encoding) {
	switch {
	case e == Hex:
		return hex.EncodeToString(b), Hex
	case e == Int32 && len(b) == 4:
		return strconv.Itoa(int(int32(binary.BigEndian.Uint32(b)))), Int32
	case e == Int64 && len(b) == 8:
		return strconv.FormatInt(int64(binary.BigEndian.Uint64(b)), 10), Int64
	case e == Base64 || !utf8.Valid(b):
		return base64.StdEncoding.EncodeToString(b), Base64
	}
	return string(b), Text
}
