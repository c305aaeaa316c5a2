package decode

import (
	"encoding/binary"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/sluicelog/sluice/cmd/sluice/ops/schemas"
)

var texts = map[string]string{
	"1-order.avsc": `{"type":"record","name":"Order","namespace":"shop","fields":[{"name":"id","type":"long"},
		{"name":"price","type":"Money"},{"name":"tags","type":{"type":"map","values":"boolean"}},{"name":"next","type":["null","Order"]}]}`,
	"money.avsc": `{"type":"record","name":"shop.Money","fields":[{"name":"cents","type":"int"},{"name":"unit","type":"Unit"}]}`,
	"unit.avsc":  `{"type":"enum","name":"shop.Unit","symbols":["EUR","USD"]}`,
	"2.proto": `syntax = "proto3"; import "money.proto"; import "google/protobuf/timestamp.proto";
		message A { string user_id = 1; } message B { message C { Money price = 1; google.protobuf.Timestamp at = 2; } }`,
	"money.proto": `syntax = "proto3"; message Money { int32 cents = 1; }`,
	"3.json":      `{}`,
	"4.avsc":      `{"type":"array","items":{"type":"array","items":"null"}}`,
}

func framed(id uint32, payload string) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{0}, id), payload...)
}

var framedCases = []struct {
	value         []byte
	want, problem string
}{
	{value: framed(1, "\x0e\x14\x02\x01\x06\x02a\x01\x00\x02\x02\x00\x00\x00\x00"),
		want: `{"id":7,"price":{"cents":10,"unit":"USD"},"tags":{"a":true},` +
			`"next":{"id":1,"price":{"cents":0,"unit":"EUR"},"tags":{},"next":null}}`},
	{value: framed(1, "\x0e\x14"), problem: "does not match"},
	{value: framed(1, "\x0e\x14\x02\x00\x00xy"), problem: "2 bytes follow"},
	{value: framed(1, strings.Repeat("\x00\x00\x00\x00\x02", 200)), problem: "nesting"},
	{value: framed(1, strings.Repeat("x", maxPayloadBytes+1)), problem: "exceeds 1 MiB"},
	{value: framed(2, "\x00\x0a\x02u1"), want: `{"user_id":"u1"}`},
	{value: framed(2, "\x04\x02\x00\x0a\x02\x08\x05\x12\x02\x08\x01"), want: `{"price":{"cents":5},"at":"1970-01-01T00:00:01Z"}`},
	{value: framed(2, "\x02\x08"), problem: "no message at index [4]"},
	{value: framed(2, "\x00\x10\x01"), want: `{"_unknown_fields":"EAE="}`},
	{value: framed(2, "\x00\x08\x01"), problem: "does not define"},
	{value: framed(2, "\x01"), problem: "message index"},
	{value: framed(3, `"a"`), want: `"a"`},
	{value: framed(3, `{`), problem: "not valid JSON"},
	{value: framed(4, "\xd0\x0f"+strings.Repeat("\xd0\x0f\x00", 1000)+"\x00"), problem: "16 MiB"},
	{value: framed(9, `{"a":1}`), want: `{"a":1}`},
	{value: framed(9, "x"), problem: "schema 9"},
}

func open(t testing.TB, o Options) *Decoder {
	d, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(d.Close)
	return d
}

func fromFiles(t testing.TB) *Decoder {
	dir := t.TempDir()
	for name, text := range texts {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return open(t, Options{Dir: dir})
}

func fromRegistry(t *testing.T, requests *atomic.Int32) *Decoder {
	ref := func(name string) []sr.SchemaReference {
		return []sr.SchemaReference{{Name: name, Subject: name, Version: 1}}
	}
	responses := map[string]sr.Schema{
		"/schemas/ids/1":                   {Schema: texts["1-order.avsc"], References: ref("shop.Money")},
		"/subjects/shop.Money/versions/1":  {Schema: texts["money.avsc"], References: ref("shop.Unit")},
		"/subjects/shop.Unit/versions/1":   {Schema: texts["unit.avsc"], References: ref("shop.Money")},
		"/schemas/ids/2":                   {Schema: texts["2.proto"], Type: sr.TypeProtobuf, References: ref("money.proto")},
		"/subjects/money.proto/versions/1": {Schema: texts["money.proto"], Type: sr.TypeProtobuf},
		"/schemas/ids/3":                   {Schema: "{}", Type: sr.TypeJSON},
		"/schemas/ids/4":                   {Schema: texts["4.avsc"]},
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		schema, ok := responses[r.URL.Path]
		if _, password, _ := r.BasicAuth(); !ok || password != "a:b" {
			http.NotFound(w, r)
		} else if err := json.NewEncoder(w).Encode(schema); err != nil {
			t.Error(err)
		}
	}))
	t.Cleanup(server.Close)
	return open(t, Options{RegistryURL: server.URL, UserInfo: "user:a:b"})
}

func TestFramed(t *testing.T) {
	for source, d := range map[string]*Decoder{"files": fromFiles(t), "registry": fromRegistry(t, new(atomic.Int32))} {
		for i, c := range framedCases {
			v := d.Decode(t.Context(), c.value, Auto)
			if c.problem == "" && v.Text != c.want ||
				c.problem != "" && (v.Format != Hex || v.Err == nil || !strings.Contains(v.Err.Error(), c.problem)) {
				t.Errorf("%s, case %d: got %.200s (%v), want %s%s", source, i, v.Text, v.Err, c.want, c.problem)
			}
		}
	}
}

func TestPlain(t *testing.T) {
	for value, want := range map[string]Format{`{"a":1}`: JSON, `{"a"`: Text, "": Text, "é\n": Text, "\x1b[0m": Hex, "\xff": Hex} {
		if got := Plain([]byte(value), Auto).Format; got != want {
			t.Errorf("%q is %s, want %s", value, got, want)
		}
	}
}

func TestUnknownIDsDoNotFloodTheRegistry(t *testing.T) {
	var requests atomic.Int32
	d := fromRegistry(t, &requests)
	for id := range uint32(1000) {
		d.Decode(t.Context(), framed(100+id, "x"), Auto)
	}
	if n := requests.Load(); n == 0 || n > 2*maxFailures {
		t.Errorf("%d requests for 1000 unknown IDs", n)
	}
}

func TestMissingSchemaIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		d := open(t, Options{Dir: dir})
		if v := d.Decode(t.Context(), framed(5, "\x02"), Auto); v.Err == nil {
			t.Fatalf("decoded without a schema: %+v", v)
		}
		if err := os.WriteFile(filepath.Join(dir, "5.avsc"), []byte(`"int"`), 0o600); err != nil {
			t.Fatal(err)
		}
		time.Sleep(retryAfter + time.Second)
		if v := d.Decode(t.Context(), framed(5, "\x02"), Auto); v.Text != "1" {
			t.Errorf("got %+v, want 1", v)
		}
	})
}

func FuzzDecode(f *testing.F) {
	d := fromFiles(f)
	for _, c := range framedCases {
		f.Add(c.value[:min(len(c.value), 200)])
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if v := d.Decode(t.Context(), b, Auto); v.IsJSON() && !json.Valid([]byte(v.Text)) {
			t.Errorf("invalid JSON %q", v.Text)
		}
	})
}

func TestBinaryKeysDoNotStopLookupsForValues(t *testing.T) {
	d := fromFiles(t)
	for id := range uint32(2 * maxFailures) {
		d.DecodePart(t.Context(), Input{Part: schemas.Key, Data: framed(100+id, "x")}, Auto)
	}
	if v := d.Decode(t.Context(), framed(2, "\x00\x0a\x02u1"), Auto); v.Err != nil {
		t.Error(v.Err)
	}
}
