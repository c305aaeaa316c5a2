package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestRow70DescribeTransactions(t *testing.T) {
	w := newWriter(t, newRig(t, rigOptions{}))
	wantCode(t, "add", w.add(3), nil)
	req := kmsg.NewPtrDescribeTransactionsRequest()
	req.TransactionalIDs = []string{"x", "x", "nobody", "", "x"}
	got := ask[*kmsg.DescribeTransactionsResponse](w.c, req, 0).TransactionStates
	if len(got) != 3 {
		t.Fatalf("%d entries for three distinct ids", len(got))
	}
	if x := got[0]; x.State != "Ongoing" || x.ProducerID != int64(w.ID) || x.TimeoutMillis != 60_000 || x.Topics[0].Topic != "t" {
		t.Errorf("%+v", x)
	}
	wantCode(t, "unknown", got[1].ErrorCode, kerr.TransactionalIDNotFound)
	wantCode(t, "empty", got[2].ErrorCode, kerr.InvalidRequest)
}
