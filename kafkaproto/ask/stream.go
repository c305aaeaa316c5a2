package ask

import (
	"bufio"
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"io"
	"iter"
	"unicode/utf8"
)

// streamPiece is how many bytes of a field are encoded at once. It is a multiple of 3, as base64 requires.
const streamPiece = 12 << 10

// Bytes estimates the memory of an answer.
func (a *Answer) Bytes() int {
	if a == nil {
		return 0
	}
	const overhead = 256
	n := overhead*(len(a.Partitions)+len(a.Records)) + len(a.Next)
	for i := range a.Records {
		n += a.Records[i].Bytes()
	}
	return n
}

// WriteJSON writes the answer's JSON form in small pieces, without a copy of its keys and values.
func (a *Answer) WriteJSON(w io.Writer) error {
	s := newJSONStream(w)
	s.answer(a, func(_ []byte, chosen Encoding) Encoding { return chosen })
	return s.Flush()
}

// WriteJSON is like Answer.WriteJSON. It omits a location that is not set.
func (r *Record) WriteJSON(w io.Writer) error {
	s := newJSONStream(w)
	s.record(r, r.keyAs, r.valueAs)
	return s.Flush()
}

// jsonStream writes JSON. Its bufio.Writer keeps the first error.
type jsonStream struct {
	*bufio.Writer
	failed bool
}

func newJSONStream(w io.Writer) *jsonStream {
	return &jsonStream{Writer: bufio.NewWriterSize(w, 16<<10)}
}

func (s *jsonStream) put(b []byte) {
	_, err := s.Write(b)
	s.failed = err != nil
}

func (s *jsonStream) text(text string) { s.put([]byte(text)) }

// marshal encodes a value of a type that cannot fail.
func marshal[T Answer | recordJSON | string](v T) []byte {
	text, err := json.Marshal(v)
	if err != nil {
		panic("ask: " + err.Error())
	}
	return text
}

// upTo writes a document through the first occurrence of mark, and returns the rest. A mark has a bare quote after a
// letter, which cannot occur inside a JSON string.
func (s *jsonStream) upTo(document []byte, mark string) (rest []byte) {
	n := bytes.Index(document, []byte(mark)) + len(mark)
	s.put(document[:n])
	return document[n:]
}

func (s *jsonStream) answer(a *Answer, choose func(field []byte, chosen Encoding) Encoding) {
	envelope := *a
	envelope.Records = a.Records[:0]
	rest := marshal(envelope)
	if len(a.Records) > 0 {
		rest = s.upTo(rest, `"records":[`)
	}
	for i := 0; i < len(a.Records) && !s.failed; i++ {
		if i > 0 {
			s.text(",")
		}
		r := &a.Records[i]
		s.record(r, choose(r.Key, r.keyAs), choose(r.Value, r.valueAs))
	}
	s.put(rest)
}

// record marshals the record with empty fields, and writes their contents into the gaps.
func (s *jsonStream) record(r *Record, keyAs, valueAs Encoding) {
	bare := *r
	bare.Key, bare.Value, bare.Headers = nil, nil, nil
	j := bare.toJSON()
	j.Key, j.KeyEncoding = placeholder(r.Key, keyAs)
	j.Value, j.ValueEncoding = placeholder(r.Value, valueAs)
	rest := marshal(j)
	if r.Key != nil {
		rest = s.upTo(rest, `"key":"`)
		s.field(r.Key, j.KeyEncoding)
	}
	if r.Value != nil {
		rest = s.upTo(rest, `"value":"`)
		s.field(r.Value, j.ValueEncoding)
	}
	rest = s.upTo(rest, `"headers":[`)
	for i, h := range r.Headers {
		if i > 0 {
			s.text(",")
		}
		s.header(h)
	}
	if r.Location == (Location{}) {
		rest = []byte("]}")
	}
	s.put(rest)
}

func (s *jsonStream) header(h Header) {
	name := []byte(h.Key)
	s.text(`{"key":"`)
	s.field(name, "")
	if !utf8.Valid(name) {
		s.text(`","key_base64":"`)
		s.field(name, Base64)
	}
	if h.Value == nil {
		s.text(`","value":null}`)
		return
	}
	_, as := placeholder(h.Value, Auto)
	s.text(`","value":"`)
	if s.field(h.Value, as); as != "" {
		s.text(`","value_encoding":"` + string(as))
	}
	s.text(`"}`)
}

// placeholder is toJSON with an empty text.
func placeholder(b []byte, as Encoding) (*string, Encoding) {
	switch {
	case b == nil:
		return nil, ""
	case as == Hex, as == Base64, as == Int32 && len(b) == 4, as == Int64 && len(b) == 8:
		return new(string), as
	case !utf8.Valid(b):
		return new(string), Base64
	}
	return new(string), ""
}

// field writes the inside of a JSON string, in an encoding that placeholder has returned.
func (s *jsonStream) field(b []byte, as Encoding) {
	for len(b) > 0 && !s.failed {
		n := min(len(b), streamPiece)
		switch as {
		case Base64:
			s.put(base64.StdEncoding.AppendEncode(s.emptyBuffer(n), b[:n]))
		case Hex:
			s.put(hex.AppendEncode(nil, b[:n]))
		case Int32, Int64:
			number, _ := as.Encode(b)
			s.text(number)
		default:
			for n < len(b) && n < streamPiece+utf8.UTFMax && !utf8.RuneStart(b[n]) {
				n++
			}
			quoted := marshal(string(b[:n]))
			s.put(quoted[1 : len(quoted)-1])
		}
		b = b[n:]
	}
}

// emptyBuffer returns the writer's buffer with room for n bytes in base64.
func (s *jsonStream) emptyBuffer(n int) []byte {
	if s.Available() < base64.StdEncoding.EncodedLen(n) {
		s.failed = s.Flush() != nil
	}
	return s.AvailableBuffer()
}

// Stream returns the encoded response and its size, without a copy of the answer's keys and values. The caller must
// close the reader, and must not change the answer before that.
func (r *Response) Stream() (size int64, body io.ReadCloser) {
	head := (&Response{ErrorCode: r.ErrorCode, ErrorMessage: r.ErrorMessage}).AppendTo(nil)
	if r.Answer == nil {
		return int64(len(head)), io.NopCloser(bytes.NewReader(head))
	}
	pieces := func(yield func([]byte) bool) {
		s := newJSONStream(yieldWriter(yield))
		s.answer(r.Answer, compactEncoding)
		_ = s.Flush() // An error means that the reader was closed.
	}
	for piece := range pieces {
		size += int64(len(piece))
	}
	binary.BigEndian.PutUint32(head[len(head)-len(null):], uint32(size))
	next, stop := iter.Pull(pieces)
	return size + int64(len(head)), &pullReader{head, next, stop}
}

type yieldWriter func([]byte) bool

func (yield yieldWriter) Write(b []byte) (int, error) {
	if !yield(b) {
		return 0, io.ErrClosedPipe
	}
	return len(b), nil
}

type pullReader struct {
	piece []byte
	next  func() ([]byte, bool)
	stop  func()
}

func (r *pullReader) Read(b []byte) (int, error) {
	for len(r.piece) == 0 {
		var more bool
		if r.piece, more = r.next(); !more {
			return 0, io.EOF
		}
	}
	n := copy(b, r.piece)
	r.piece = r.piece[n:]
	return n, nil
}

func (r *pullReader) Close() error {
	r.stop()
	r.piece = nil
	return nil
}
