package ask

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"reflect"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func drawField(t *rapid.T) []byte {
	if rapid.IntRange(0, 9).Draw(t, "null") == 0 {
		return nil
	}
	unit := rapid.SampledFrom([]string{"a", "abcd", "x€", "\x80", "\x00<", "😀.", `"key":"`, `"records":[`}).Draw(t, "unit")
	return []byte(strings.Repeat(unit, rapid.SampledFrom([]int{0, 1, 2, 4, streamPiece + 1, largeField/4 + 1}).Draw(t, "times")))
}

func TestStreamedAnswerEqualsMarshalled(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		a := &Answer{Topic: "t", Field: `header:"records":[`}
		for range rapid.IntRange(0, 2).Draw(t, "records") {
			r := Record{Topic: "t", Key: drawField(t), Value: drawField(t), Location: Location{Segment: "0.log"}}
			r.ID.Topic[0] = 1
			for range rapid.IntRange(0, 2).Draw(t, "headers") {
				r.Headers = append(r.Headers, Header{string(drawField(t)), drawField(t)})
			}
			a.Records = append(a.Records, r)
		}
		encodings := rapid.SampledFrom(append([]Encoding{Auto}, Encodings...))
		a.EncodeAs(encodings.Draw(t, "key"), encodings.Draw(t, "value"))

		var got bytes.Buffer
		want, _ := json.Marshal(a)
		if err := a.WriteJSON(&got); err != nil || !bytes.Equal(got.Bytes(), want) {
			t.Fatalf("got %.500s (%v), want %.500s", got.Bytes(), err, want)
		}

		response := &Response{Answer: a}
		size, body := response.Stream()
		defer body.Close()
		wire, err := io.ReadAll(body)
		if err != nil || size != int64(len(wire)) || len(wire) != len(response.AppendTo(nil)) {
			t.Fatalf("the stream of %d bytes (%v) differs from AppendTo: %.500s", size, err, wire)
		}
		var decoded, appended Response
		if err := errors.Join(decoded.ReadFrom(wire), appended.ReadFrom(response.AppendTo(nil))); err != nil || !reflect.DeepEqual(decoded, appended) {
			t.Fatalf("the stream decodes to another response: %v", err)
		}
		for i, r := range a.Records {
			if got := decoded.Answer.Records[i].Value; !bytes.Equal(got, r.Value) || (got == nil) != (r.Value == nil) {
				t.Fatalf("value %d arrived as %.100q, want %.100q", i, got, r.Value)
			}
		}
		_, abandoned := response.Stream()
		io.CopyN(io.Discard, abandoned, 20)
		abandoned.Close()
	})
}
