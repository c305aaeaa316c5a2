package recordjson

import (
	"encoding/json"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"pgregory.net/rapid"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
)

// describe distinguishes null from empty.
func describe(r *kgo.Record) string {
	return fmt.Sprintf("%q %d %d %#v %#v %#v", r.Topic, r.Partition, r.Timestamp.UnixMilli(), r.Key, r.Value, r.Headers)
}

func lineOf(r *kgo.Record) []byte {
	line, _ := json.Marshal(RowOf(r))
	return wording.EscapeJSON(line)
}

func TestRoundTrip(t *testing.T) {
	data := rapid.OneOf(
		rapid.SampledFrom([][]byte{nil, {}, []byte("null"), []byte(`\ud800`), []byte("\ufffd\u2028\u202e\x7f\r\n"), {0xed, 0xa0, 0x80}}),
		rapid.SliceOf(rapid.Byte()),
		rapid.Map(rapid.String(), func(s string) []byte { return []byte(s) }),
	)
	times := rapid.OneOf(rapid.Int64(), rapid.SampledFrom([]int64{-1, 0, time.Time{}.UnixMilli()}))

	rapid.Check(t, func(t *rapid.T) {
		r := &kgo.Record{
			Topic: "orders", Partition: rapid.Int32Range(0, math.MaxInt32).Draw(t, "partition"),
			Timestamp: time.UnixMilli(times.Draw(t, "time")), Key: data.Draw(t, "key"), Value: data.Draw(t, "value"),
		}
		for range rapid.IntRange(0, 4).Draw(t, "headers") {
			r.Headers = append(r.Headers, kgo.RecordHeader{Key: string(data.Draw(t, "name")), Value: data.Draw(t, "header")})
		}

		line := lineOf(r)
		got, err := Parse(line)
		if err != nil || describe(got.Record) != describe(r) || got.Record.Timestamp.IsZero() {
			t.Fatalf("%s gives %+v, %v", line, got.Record, err)
		}

		cut := line[:rapid.IntRange(1, len(line)-1).Draw(t, "cut")]
		if _, err := Parse(cut); err == nil || !strings.Contains(err.Error(), "truncated") {
			t.Fatalf("%s gives the error %v", cut, err)
		}
	})
}

var badLines = map[string]string{
	`hello`:                                   "expected a JSON object",
	`[{"value":"v"}]`:                         "expected a JSON object",
	`{`:                                       "one record on each line",
	`{"value":"a"}{"value":"b"}`:              "text follows",
	`{"key":"k"}`:                             `field "value" is missing`,
	`{"key":"k","payload":"v"}`:               `field "payload": sluice consume -J writes no such field`,
	`{"tstype":"create"}`:                     "the format of kcat -J is not supported",
	`{"Value":"v"}`:                           "no such field",
	`{"value":"a","value":"b"}`:               "appears twice",
	`{"value":{"total":1}}`:                   "expected a string or null",
	`{"value":"v","partition":null}`:          "expected an integer",
	`{"value":"v","partition":-1}`:            "is negative",
	`{"value":"v","partition":4294967296}`:    "not an integer of 32 bits",
	`{"value":"v","timestamp_ms":1.7e12}`:     "not an integer",
	`{"value":"!","value_encoding":"base64"}`: "illegal base64",
	`{"value":"76","value_encoding":"hex"}`:   "unknown encoding",
	`{"value":"v","headers":{"a":"b"}}`:       "expected a JSON array",
	`{"value":"v","headers":[{"value":"b"}]}`: "header 1: it needs a string",
	`{"value":"v","headers":[{"key":"a"}]}`:   `header 1: field "value" is missing`,
	`{"headers":[{"key":"a","key":"b"}]}`:     `field "headers/0/key" appears twice`,
	`{"value":"v",}`:                          "invalid JSON at byte 13",
	`{"value":"v","key_decoded":1}`:           "expected true or false",
	`{"value":"\ud83d"}`:                      "not valid UTF-8",
	`{"value":"\udc80"}`:                      "not valid UTF-8",
	`{"value":"\ud83d\u0041"}`:                "not valid UTF-8",
	"{\"value\":\"caf\xe9\"}":                 "not valid UTF-8",
}

func TestBadLines(t *testing.T) {
	for line, want := range badLines {
		if _, err := Parse([]byte(line)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q gives the error %v, want %q", line, err, want)
		}
	}
}

func TestLineOfAnotherEncoder(t *testing.T) {
	got, err := Parse([]byte(` { "value" : "\ud83d\ude00\\ud800\/" }` + "\r"))
	if err != nil {
		t.Fatal(err)
	}
	if r := got.Record; string(r.Value) != `😀\ud800/` || r.Key != nil || r.Partition != -1 || !r.Timestamp.IsZero() {
		t.Errorf("the record is %+v", r)
	}
}

func FuzzParse(f *testing.F) {
	for line := range badLines {
		f.Add([]byte(line))
	}
	f.Add(lineOf(&kgo.Record{Key: []byte{0xff}, Value: []byte{}, Headers: []kgo.RecordHeader{{Key: "\xff"}}}))

	f.Fuzz(func(t *testing.T, line []byte) {
		first, err := Parse(line)
		if err != nil {
			return
		}
		if !json.Valid(line) {
			t.Fatalf("%q is accepted", line)
		}

		first.Record.Partition = max(first.Record.Partition, 0)
		second, err := Parse(lineOf(first.Record))
		if err != nil || describe(second.Record) != describe(first.Record) {
			t.Fatalf("%q gives %+v, and then %+v, %v", line, first.Record, second.Record, err)
		}
	})
}
