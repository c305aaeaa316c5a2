package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestRow70ListTransactions(t *testing.T) {
	w := newWriter(t, newRig(t, rigOptions{}))
	for _, x := range []struct {
		states  []string
		pattern string
		want    int
	}{
		{nil, "", 1}, {[]string{"Empty"}, "", 1}, {[]string{"Ongoing"}, "", 0}, {nil, "x", 1}, {nil, "y", 0},
	} {
		req := kmsg.NewPtrListTransactionsRequest()
		req.StateFilters, req.TransactionalIDPattern, req.DurationFilterMillis = x.states, &x.pattern, -1
		if got := ask[*kmsg.ListTransactionsResponse](w.c, req, 2); len(got.TransactionStates) != x.want {
			t.Errorf("%+v: %+v", x, got)
		}
	}
	req := kmsg.NewPtrListTransactionsRequest()
	req.TransactionalIDPattern, req.StateFilters = kmsg.StringPtr("("), []string{"Nonsense"}
	got := ask[*kmsg.ListTransactionsResponse](w.c, req, 2)
	wantCode(t, "pattern", got.ErrorCode, kerr.InvalidRegularExpression)
}
