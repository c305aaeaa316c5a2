package calls

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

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
func (t Tag[Q, R]) Has(tags *kmsg.Tags) bool { return t.Size(tags) >= 0 }

// Size returns the encoded size of the value, or -1 if the tag is absent.
func (t Tag[Q, R]) Size(tags *kmsg.Tags) int {
	if value, found := phases.Tag(tags, uint32(t)); found {
		return len(value)
	}
	return -1
}

// Ask adds the tag to a request, with the zero Q.
func (t Tag[Q, R]) Ask(request *kmsg.Tags) { t.PutQuery(request, *new(Q)) }

// PutQuery adds the tag to a request.
func (t Tag[Q, R]) PutQuery(request *kmsg.Tags, q Q) { request.Set(uint32(t), encode(q)) }

// Query returns the value in a request, or the zero Q and an error.
func (t Tag[Q, R]) Query(request *kmsg.Tags) (Q, error) { return decode[Q](request, uint32(t)) }

// Put adds the tag to a response.
func (t Tag[Q, R]) Put(response *kmsg.Tags, r R) { response.Set(uint32(t), encode(r)) }

// Get returns the value in a response, or the zero R and an error.
func (t Tag[Q, R]) Get(response *kmsg.Tags) (R, error) { return decode[R](response, uint32(t)) }

func encode[T any](value T) []byte {
	switch v := any(value).(type) {
	case Empty:
		return nil
	case Text:
		return []byte(v)
	}
	encoded, err := json.Marshal(value)
	if err != nil {
		panic(fmt.Sprintf("encode the %T of a tagged field: %v", value, err))
	}
	return encoded
}

func decode[T any](tags *kmsg.Tags, tag uint32) (value T, err error) {
	encoded, found := phases.Tag(tags, tag)
	if !found {
		return value, ErrAbsent
	}
	switch v := any(&value).(type) {
	case *Empty:
	case *Text:
		*v = Text(encoded)
	default:
		if err := json.Unmarshal(encoded, v); err != nil {
			return *new(T), err
		}
	}
	return value, nil
}
