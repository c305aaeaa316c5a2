package ask

import (
	"bytes"
	"encoding/json"
	"reflect"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
)

func TestResponseSizeFollowsValueSize(t *testing.T) {
	for _, c := range []byte{0, '<', '"', 'a', 0xff} {
		value := bytes.Repeat([]byte{c}, 2*largeField)
		want := &Answer{Topic: "t", Records: []Record{{ID: ID{Topic: kafkaproto.TopicID{1}}, Value: value}}}
		encoded := (&Response{Answer: want}).AppendTo(nil)
		if len(encoded) > len(value)*4/3+1000 {
			t.Errorf("%q: a response of %d bytes for a value of %d", c, len(encoded), len(value))
		}
		var got Response
		if err := got.ReadFrom(encoded); err != nil || !reflect.DeepEqual(got.Answer, want) {
			t.Errorf("%q: the response changed in transit (error: %v)", c, err)
		}
		const headerBytes = 10
		var plain Answer
		if err := json.Unmarshal(encoded[headerBytes:], &plain); err != nil || !reflect.DeepEqual(&plain, want) {
			t.Errorf("%q: the body is not the JSON of the Answer (error: %v)", c, err)
		}
	}
}
