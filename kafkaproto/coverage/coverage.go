package coverage

import (
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/phases"
)

// tag is empty in a request. In a response it holds Shards.Total and then Shards.Listed, as int32s.
const tag uint32 = 0x51DB

// maxNamed limits the shards in an error message.
const maxNamed = 5

// Shards is what one broker's response covers.
type Shards struct {
	// Total is the partition count of the internal topic, or 0 if that does not exist.
	Total  int32   `json:"total"`
	Listed []int32 `json:"listed"`
}

// Request marks a request, so that its response names the shards.
func Request(tags *kmsg.Tags) { tags.Set(tag, nil) }

// Requested reports whether Request has marked a request.
func Requested(tags *kmsg.Tags) bool {
	_, ok := phases.Tag(tags, tag)
	return ok
}

// Put adds the shards to a response.
func (s Shards) Put(tags *kmsg.Tags) {
	value := kbin.AppendInt32(nil, s.Total)
	for _, n := range s.Listed {
		value = kbin.AppendInt32(value, n)
	}
	tags.Set(tag, value)
}

// Read returns the shards of a response, or nil if it has no valid field.
func Read(tags *kmsg.Tags) *Shards {
	value, _ := phases.Tag(tags, tag)
	if len(value) == 0 || len(value)%4 != 0 {
		return nil
	}

	r := kbin.Reader{Src: value}
	s := &Shards{Total: r.Int32()}
	for len(r.Src) > 0 {
		s.Listed = append(s.Listed, r.Int32())
	}
	return s
}

// gapError names the shards that no broker has listed.
type gapError struct{ text string }

func (e gapError) Error() string { return "the list is incomplete: " + e.text }
func (e gapError) Unwrap() error {
	return kafkaproto.Faultf(kerr.CoordinatorNotAvailable, "%s", e.Error())
}

// IsGap reports whether all brokers have responded, but a shard was in none of their lists. Such an error is also
// COORDINATOR_NOT_AVAILABLE, and so retriable.
func IsGap(err error) bool { return errors.As(err, new(gapError)) }

// Check returns the error of a list. It takes the shards of each successful response, nil where that names none, and the
// failure of any other broker. The error names the missing shards, and satisfies IsGap unless there is a failure.
func Check(topic string, responses []*Shards, failure error) error {
	var total int32
	listed := make(map[int32]bool)
	for _, s := range responses {
		if s == nil {
			return failure
		}
		total = max(total, s.Total)
		for _, n := range s.Listed {
			listed[n] = true
		}
	}

	var missing []string
	for n := int32(0); n < total && len(missing) <= maxNamed; n++ {
		if !listed[n] {
			missing = append(missing, fmt.Sprintf("%s-%d", topic, n))
		}
	}
	if len(missing) == 0 {
		return failure
	}

	text := "no coordinator is available for " + strings.Join(missing[:min(len(missing), maxNamed)], ", ")
	if len(missing) > maxNamed {
		text += fmt.Sprintf(" and %d more", int(total)-len(listed)-maxNamed)
	}
	if failure != nil {
		return fmt.Errorf("%s: %w", text, failure)
	}
	return gapError{text: text}
}
