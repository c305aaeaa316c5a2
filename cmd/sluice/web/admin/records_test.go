package admin_test

import (
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/kafkaproto/ask"
)

// TestRecordsOverHTTP reads single records as curl does.
func TestRecordsOverHTTP(t *testing.T) {
	r := newRig(t)
	cl := r.client()
	if _, err := kadm.NewClient(cl).CreateTopic(t.Context(), 1, 1, nil, "orders"); err != nil {
		t.Fatal(err)
	}
	for _, kv := range [][2]string{{"u1", "new"}, {"u1", "paid"}, {"a/b", "slash"}, {".", "dot"}, {"..", "dots"}, {"\x00\x00\x00\x07", "\xff"}, {"gone", ""}} {
		rec := &kgo.Record{Topic: "orders", Key: []byte(kv[0]), Value: []byte(kv[1])}
		if kv[0] == "gone" {
			rec.Value = nil
		}
		if err := cl.ProduceSync(t.Context(), rec).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	get := func(path string, want int) (a ask.Answer) {
		t.Helper()
		code, text := r.get(path)
		if code != want {
			t.Fatalf("%s: %d, want %d\n%s", path, code, want, text)
		}
		into := any(&a)
		if want != http.StatusOK {
			into = &struct{ Answer *ask.Answer }{&a}
		}
		if err := json.Unmarshal([]byte(text), into); err != nil {
			t.Fatalf("%s: %v\n%s", path, err, text)
		}
		return a
	}
	latest := get("/api/v1/topics/orders/keys/u1", 200)
	if len(latest.Records) != 1 || string(latest.Records[0].Value) != "paid" || !latest.Complete {
		t.Errorf("%+v", latest)
	}
	id := latest.Records[0].ID.String()
	for path, want := range map[string]string{
		"/api/v1/messages/" + id:                                              "paid",
		"/api/v1/topics/orders/partitions/0/records/0":                        "new",
		"/api/v1/topics/orders/keys/a%2Fb":                                    "slash",
		"/api/v1/topics/orders/keys?key=.":                                    "dot",
		"/api/v1/topics/orders/keys?key=..&mode=all":                          "dots",
		"/api/v1/topics/orders/keys/7?key_encoding=int32&value_encoding=hex":  "\xff",
		"/api/v1/topics/orders/keys/u1?to=1":                                  "new",
		"/api/v1/topics/orders/keys/u1?mode=all&limit=1&next=0:1&partition=0": "new",
	} {
		if a := get(path, 200); len(a.Records) != 1 || string(a.Records[0].Value) != want {
			t.Errorf("%s: %+v", path, a)
		}
	}
	if a := get("/api/v1/topics/orders/keys/gone", 200); !a.Records[0].Tombstone() {
		t.Errorf("%+v", a)
	}
	if a := get("/api/v1/topics/orders/keys/nobody", 404); !a.Complete || len(a.Partitions) != 1 {
		t.Errorf("who says that nothing is there shows what was looked at: %+v", a)
	}
	for path, want := range map[string]int{
		"/api/v1/topics/nope/keys/u1": 404, "/api/v1/messages/x": 400, "/api/v1/topics/orders/keys/u1?mod=all": 400,
		"/api/v1/topics/orders/keys/u1?limit=x": 400, "/api/v1/topics/orders/keys/u1?by=value": 400,
		"/api/v1/topics/orders/partitions/0/records/99": 404, "/api/v1/topics/orders/keys/": 404,
		"/api/v1/topics/orders/keys": 400, "/api/v1/topics/orders/keys/u1?key=u1": 400, "/api/v1/topics/orders/keys?key=": 404,
	} {
		get(path, want)
	}
	r.lines(t)
}

// lines reads a history as it comes, a record a line.
func (r *rig) lines(t *testing.T) {
	resp, err := r.http.Get("http://" + r.node.HTTPAddrs()[0].String() + "/api/v1/topics/orders/keys/u1?mode=all&format=ndjson")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil || strings.Count(string(text), "\n") != 2 || !strings.Contains(string(text), `"value":"new"`) ||
		resp.Trailer.Get("Sluice-Complete") != "true" || resp.Header.Get("Content-Type") != "application/x-ndjson" {
		t.Errorf("%v %v %v\n%s", err, resp.Header, resp.Trailer, text)
	}
	// A page of another site that has its name lead here reads nothing.
	req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, resp.Request.URL.String(), nil)
	req.Host = "evil.example"
	if resp, err := r.http.Do(req); err != nil || resp.StatusCode != http.StatusForbidden {
		t.Errorf("%v, %v", resp, err)
	} else {
		resp.Body.Close()
	}
}
