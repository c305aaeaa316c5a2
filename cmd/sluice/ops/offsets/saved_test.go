package offsets

import (
	"maps"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/ops/groupadmin"
)

func TestParseSaved(t *testing.T) {
	const first, second = `{"topic":"t","partition":0,"offset":9007199254740993,"metadata":"a b"}`, `{"topic":"t","partition":1,"offset":0}`
	both := groupadmin.Positions{{Topic: "t"}: {Offset: 9007199254740993, Metadata: "a b"}, {Topic: "t", Number: 1}: {}}
	for text, want := range map[string]groupadmin.Positions{
		"\r\n[" + first + ",\r\n" + second + "]\r\n": both,
		first + "\n" + second:                        both,
		"[" + first + "]\n[" + second + "]":          both,
		"t/0/5\n":                                    {{Topic: "t"}: {Offset: 5}},
		"[billing]\ntopic partition offset\nt 0 5":   {{Topic: "t"}: {Offset: 5}},
		`{"topic":"t","partition":0,"offset":5,"leader_epoch":3,"metadata":"\ufffd","metadata_base64":"/w=="}`: {
			{Topic: "t"}: {Offset: 5, Metadata: "\xff"},
		},
	} {
		if got, err := ParseSaved(text); err != nil || !maps.Equal(got, want) {
			t.Errorf("%q: got %v, %v", text, got, err)
		}
	}

	for text, want := range map[string]string{
		"[]":                          "no offsets are listed",
		"[" + first + ",":             "incomplete",
		"[\n" + first + ",\n]":        "line 3: invalid JSON",
		first + first:                 "entry 2: t/0 is listed twice",
		"[null]":                      "entry 1: expected an object",
		`{"topic":"t","partition":0}`: "entry 1: expected an object",
		`{"topic":"t","partition":0,"offset":-1}`:                               "must not be negative",
		`{"topic":"t","partition":0,"offset":"5"}`:                              `"offset" cannot be a JSON string`,
		`{"topic":"t","partition":4294967296,"offset":5}`:                       `"partition" cannot be a JSON number`,
		`{"topic":"t","partition":0,"offset":5,"metadata_base64":"!"}`:          `"metadata_base64"`,
		`{"topic":"t","partition":0,"offset":5,"metadata":"caf` + "\xe9" + `"}`: "not UTF-8",
	} {
		if got, err := ParseSaved(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, %v; want %q", text, got, err, want)
		}
	}
}

func TestMemberIDIsNoState(t *testing.T) {
	for metadata, want := range map[string]bool{
		"": false, "kgo-0b5a9c1e-7d3f-4a2b-9c8d-1e2f3a4b5c6d": false, "q83vEjRWeJCrze8S-FZ4kA==": false,
		"finished:3-99": true, "AgAAAYvP5WgA": true,
	} {
		if HoldsState(metadata) != want {
			t.Errorf("%q: want %v", metadata, want)
		}
	}
}
