package admin_test

import (
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/txn/twophase"
)

// send makes one request with a JSON body and decodes the answer.
func (r *rig) send(method, path, body string, header http.Header, into any) int {
	r.t.Helper()
	req, err := http.NewRequestWithContext(r.t.Context(), method, "http://"+r.node.HTTPAddrs()[0].String()+path, strings.NewReader(body))
	if err != nil {
		r.t.Fatal(err)
	}
	req.Header = header
	resp, err := r.http.Do(req)
	if err != nil {
		r.t.Fatal(err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		r.t.Fatal(err)
	}
	if err := json.Unmarshal(text, into); err != nil {
		r.t.Fatalf("%s %s: %v\n%s", method, path, err, text)
	}
	return resp.StatusCode
}

// wantProblem makes a request that is to fail.
func (r *rig) wantProblem(method, path, body string, status int, code string) {
	r.t.Helper()
	var p struct {
		Status       int
		Detail, Code string
	}
	if got := r.send(method, path, body, nil, &p); got != status || p.Status != status || p.Code != code || p.Detail == "" {
		r.t.Errorf("%s %s %s: %d %+v, want %d %s", method, path, body, got, p, status, code)
	}
}

// TestTransactions takes a transaction through both phases by HTTP alone, but for its records.
func TestTransactions(t *testing.T) {
	r := newRig(t)
	const all = "/api/v1/transactions"
	r.wantProblem("GET", all+"/a%2Fb", "", 404, "INVALID_PRODUCER_ID_MAPPING")
	cl := r.client(kgo.TransactionalID("a/b"), kgo.DefaultProduceTopic("t"), kgo.AllowAutoTopicCreation())
	if err := cl.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	if err := cl.ProduceSync(t.Context(), kgo.StringRecord("x")).FirstErr(); err != nil {
		t.Fatal(err)
	}
	const one = all + "/a%2Fb"
	r.wantProblem("GET", all+"/x", "", 404, "TRANSACTIONAL_ID_NOT_FOUND")
	r.wantProblem("GET", all+"?state=lost", "", 400, "INVALID_REQUEST")
	r.wantProblem("POST", one+"/prepare", `{"token": "1"}`, 400, "INVALID_REQUEST")
	r.wantProblem("POST", one+"/prepare", `{"token": "1:5"}`, 404, "INVALID_PRODUCER_ID_MAPPING")
	r.wantProblem("POST", one+"/complete", `{}`, 400, "INVALID_REQUEST")

	var p map[string]any
	if code := r.send("POST", one+"/prepare", "", http.Header{"Origin": {"http://" + r.node.HTTPAddrs()[0].String()}}, &p); code != 403 {
		t.Errorf("a page in a browser is answered %d %v", code, p)
	}
	var got twophase.Transaction
	if code := r.send("POST", one+"/prepare", "", nil, &got); code != 200 || got.State != twophase.StatePrepared || got.ID != "a/b" {
		t.Fatalf("prepare: %d %+v", code, got)
	}
	var list []twophase.Transaction
	if code := r.send("GET", all+"?state=prepared", "", nil, &list); code != 200 || len(list) != 1 || list[0].Token != got.Token {
		t.Errorf("list: %d %+v", code, list)
	}
	s := r.scrape()
	s.want("sluice_transactions_prepared", 1)
	token := `{"token": "` + got.Token.String() + `", "outcome": "`
	for range 2 {
		var o twophase.Outcome
		if code := r.send("POST", one+"/complete", token+`commit"}`, nil, &o); code != 200 || o != twophase.OutcomeOf(got.Token, true) {
			t.Errorf("complete: %d %+v", code, o)
		}
	}
	r.wantProblem("POST", one+"/complete", token+`abort"}`, 409, "INVALID_TXN_STATE")
	if code := r.send("GET", one, "", nil, &got); code != 200 || len(got.Outcomes) != 1 || got.Outcomes[0].Outcome != "committed" {
		t.Errorf("describe: %d %+v", code, got)
	}
	s = r.scrape()
	s.want("sluice_transactions_prepared", 0)
	s.want("sluice_transactions_prepared_oldest_seconds", 0)
	if err := cl.EndTransaction(t.Context(), kgo.TryCommit); err != nil {
		t.Errorf("the producer's own commit after that: %v", err)
	}
}
