package calls

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
	"github.com/sluicelog/sluice/kafkaproto/phases"
)

// Tag is the number of a tagged field that holds a Q in a request and an R in the response.
type Tag[Q, R any] uint32

// Empty is a value of no bytes.
type Empty struct{}

// Text is a value that is sent as it is.
type Text string

// ErrAbsent means that a message does not have the tag.
var ErrAbsent = errors.New("the tagged field is absent")

// Has reports whether a request or a response has the tag, without decoding it.
func (t Tag[Q, R]) Has(tags *kmsg.Tags) bool {
	_, found := phases.Tag(tags, uint32(t))
	return found
}

// Ask adds the tag to a request, with the zero Q.
func (t Tag[Q, R]) Ask(request *kmsg.Tags) { t.PutQuery(request, *new(Q)) }

// PutQuery adds the tag to a request.
func (t Tag[Q, R]) PutQuery(request *kmsg.Tags, q Q) { request.Set(uint32(t), encode(q)) }

// Query returns the value in a request, or the zero Q and an error if it is absent, malformed or larger than maxBytes.
func (t Tag[Q, R]) Query(request *kmsg.Tags, maxBytes int) (Q, error) {
	return decode[Q](request, uint32(t), maxBytes)
}

// Put adds the tag to a response.
func (t Tag[Q, R]) Put(response *kmsg.Tags, r R) { response.Set(uint32(t), encode(r)) }

// Get returns the value in a response, or the zero R and an error.
func (t Tag[Q, R]) Get(response *kmsg.Tags) (R, error) {
	return decode[R](response, uint32(t), math.MaxInt)
}

func encode[T any](value T) []byte {
	switch v := any(value).(type) {
	case Empty:
		return nil
	case Text:
		return []byte(v)
	case uses.Report:
		return v.Encode()
	}
	encoded, err := json.Marshal(value)
	if err != nil {
		panic(fmt.Sprintf("encode the %T of a tagged field: %v", value, err))
	}
	return encoded
}

func decode[T any](tags *kmsg.Tags, tag uint32, maxBytes int) (value T, err error) {
	encoded, found := phases.Tag(tags, tag)
	if !found {
		return value, ErrAbsent
	}
	if len(encoded) > maxBytes {
		return value, fmt.Errorf("the tagged field has %d bytes, more than %d", len(encoded), maxBytes)
	}
	switch v := any(&value).(type) {
	case *Empty:
	case *Text:
		*v = Text(encoded)
	case *uses.Report:
		*v, err = uses.DecodeReport(encoded)
	default:
		err = json.Unmarshal(encoded, v)
	}
	if err != nil {
		return *new(T), err
	}
	return value, nil
}
