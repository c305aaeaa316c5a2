package ask

import (
	"encoding/binary"
	"encoding/json"
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/sluicelog/sluice/kafkaproto/mirrors"
	"github.com/sluicelog/sluice/kafkaproto/remotestorage"
	"github.com/sluicelog/sluice/kafkaproto/restore"
)

// Key is the API key of FindRecords. Kafka's own keys are small; vendors' begin at 10000.
const Key int16 = 15000

// Versions returns the stable Kafka API versions plus Key and Sluice's other APIs. To send those, pass the result to
// kgo.MaxVersions.
func Versions() *kversion.Versions {
	v := kversion.Stable()
	v.SetMaxKeyVersion(Key, 0)
	v.SetMaxKeyVersion(mirrors.Key, 0)
	v.SetMaxKeyVersion(restore.Key, 0)
	v.SetMaxKeyVersion(remotestorage.Key, 0)
	return v
}

// Request is FindRecords, version 0:
//
//	| timeout ms i32 | length i32 | the Query as JSON |
type Request struct {
	TimeoutMillis int32 // how long the broker may work on it; 0: as long as it likes
	Query         Query
}

// Response is the answer to FindRecords, version 0:
//
//	| error code i16 | length i32, -1 for null | message | length i32, -1 for null | the Answer as JSON |
type Response struct {
	ErrorCode    int16
	ErrorMessage *string
	Answer       *Answer
}

var errShort = errors.New("message is truncated")

// Key implements kmsg.Request.
func (*Request) Key() int16 { return Key }

// MaxVersion implements kmsg.Request.
func (*Request) MaxVersion() int16 { return 0 }

// SetVersion implements kmsg.Request.
func (*Request) SetVersion(int16) {}

// GetVersion implements kmsg.Request.
func (*Request) GetVersion() int16 { return 0 }

// IsFlexible implements kmsg.Request.
func (*Request) IsFlexible() bool { return false }

// Timeout implements kmsg.TimeoutRequest: the client waits that much longer.
func (r *Request) Timeout() int32 { return r.TimeoutMillis }

// ResponseKind implements kmsg.Request.
func (*Request) ResponseKind() kmsg.Response { return new(Response) }

// AppendTo implements kmsg.Request.
func (r *Request) AppendTo(b []byte) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(r.TimeoutMillis))
	return appendJSON(b, &r.Query)
}

// ReadFrom implements kmsg.Request.
func (r *Request) ReadFrom(b []byte) error {
	if len(b) < 4 {
		return errShort
	}
	r.TimeoutMillis = int32(binary.BigEndian.Uint32(b))
	text, _, err := readBytes(b[4:])
	if err != nil {
		return err
	}
	return json.Unmarshal(text, &r.Query)
}

// Key implements kmsg.Response.
func (*Response) Key() int16 { return Key }

// MaxVersion implements kmsg.Response.
func (*Response) MaxVersion() int16 { return 0 }

// SetVersion implements kmsg.Response.
func (*Response) SetVersion(int16) {}

// GetVersion implements kmsg.Response.
func (*Response) GetVersion() int16 { return 0 }

// IsFlexible implements kmsg.Response.
func (*Response) IsFlexible() bool { return false }

// RequestKind implements kmsg.Response.
func (*Response) RequestKind() kmsg.Request { return new(Request) }

// AppendTo implements kmsg.Response.
func (r *Response) AppendTo(b []byte) []byte {
	b = binary.BigEndian.AppendUint16(b, uint16(r.ErrorCode))
	if r.ErrorMessage == nil {
		b = append(b, null...)
	} else {
		b = binary.BigEndian.AppendUint32(b, uint32(len(*r.ErrorMessage)))
		b = append(b, *r.ErrorMessage...)
	}
	if r.Answer == nil {
		return append(b, null...)
	}
	return appendJSON(b, toWire(r.Answer))
}

// ReadFrom implements kmsg.Response.
func (r *Response) ReadFrom(b []byte) error {
	if len(b) < 2 {
		return errShort
	}
	r.ErrorCode = int16(binary.BigEndian.Uint16(b))
	message, rest, err := readBytes(b[2:])
	if err != nil {
		return err
	}
	if r.ErrorMessage = nil; message != nil {
		text := string(message)
		r.ErrorMessage = &text
	}
	answer, _, err := readBytes(rest)
	if r.Answer = nil; err != nil || answer == nil {
		return err
	}
	var wire *receivedAnswer
	if err := json.Unmarshal(answer, &wire); err != nil || wire == nil {
		return err
	}
	r.Answer, err = wire.answer()
	return err
}

// null is the length of what is not there.
var null = []byte{0xff, 0xff, 0xff, 0xff}

// appendJSON writes a length and v, of whose types none can fail.
func appendJSON(b []byte, v any) []byte {
	text, err := json.Marshal(v)
	if err != nil {
		panic("ask: " + err.Error())
	}
	b = binary.BigEndian.AppendUint32(b, uint32(len(text)))
	return append(b, text...)
}

// readBytes gives nil for null.
func readBytes(b []byte) (text, rest []byte, err error) {
	if len(b) < 4 {
		return nil, nil, errShort
	}
	n := int32(binary.BigEndian.Uint32(b))
	b = b[4:]
	switch {
	case n < 0:
		return nil, b, nil
	case int(n) > len(b):
		return nil, nil, errShort
	}
	return b[:n:n], b[n:], nil
}
