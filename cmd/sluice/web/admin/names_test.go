package admin_test

import (
	"encoding/json"
	"net/http"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/kafkaproto/ask"
)

func TestMetricsWithArbitraryGroupIDs(t *testing.T) {
	r := newRig(t)
	r.load(t.Context())
	before := r.scrape()
	groups := []struct{ id, label string }{
		{"caf\xe9", `caf\\xe9\\?`}, {"caf\xe8", `caf\\xe8`}, {`caf\xe9`, `caf\\xe9`},
		{"café", "café"}, {"caf\uFFFD", "caf\uFFFD"}, {"a\"\n} 1", `a\"\n} 1`},
	}
	adm := kadm.NewClient(r.client())
	for i, g := range groups {
		r.commit(t.Context(), adm, g.id, map[int32]int64{0: int64(i)})
	}
	after := r.scrape()
	for i, g := range groups {
		after.want(`kafka_consumergroup_lag_sum{consumergroup="`+g.label+`",topic="orders"}`, float64(10-i))
	}
	for family := range before.kinds {
		if after.kinds[family] == "" {
			t.Errorf("family %s is missing", family)
		}
	}
}

func TestHeaderNamesThatAreNotUTF8(t *testing.T) {
	r := newRig(t)
	r.load(t.Context())
	record := &kgo.Record{Topic: "orders", Key: []byte("k"), Headers: []kgo.RecordHeader{{Key: "caf\xe9"}, {Key: "café"}}}
	if err := r.client().ProduceSync(t.Context(), record).FirstErr(); err != nil {
		t.Fatal(err)
	}
	_, text := r.get("/api/v1/topics/orders/keys/k")
	var answer ask.Answer
	if err := json.Unmarshal([]byte(text), &answer); err != nil || len(answer.Records) != 1 {
		t.Fatalf("%v: %s", err, text)
	}
	for i, want := range record.Headers {
		if got := answer.Records[0].Headers[i].Key; got != want.Key {
			t.Errorf("header %q, want %q", got, want.Key)
		}
	}
	if status, text := r.get("/api/v1/topics/orders/keys/v?by=header:caf%E9"); status != http.StatusBadRequest {
		t.Errorf("lookup by that header: %d %s", status, text)
	}
}
