package cli

import (
	"strings"
	"testing"
)

func TestGroupSeekCopies(t *testing.T) {
	isolated(t, func(t *testing.T) { start(t).script("group_seek_copy") })
}

func TestGroupDescribeNamesBlockingTransaction(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := start(t)
		f.ok("before\n", "produce", "orders")
		f.ok("", "group", "seek", "billing", "--to", "end", "-t", "orders")
		f.begin("transfers")
		const want = `orders/0: read_committed consumers stop at offset 1 until transaction "transfers" ends (Ongoing`
		if out := f.ok("", "group", "describe", "billing"); !strings.Contains(out, want) {
			t.Errorf("want %s in:\n%s", want, out)
		}
		f.ok("", "group", "seek", "billing", "--to", "end")
		f.ok("after\n", "produce", "orders")
		if out := f.ok("", "group", "describe", "billing"); strings.Contains(out, "transfers") {
			t.Errorf("a group that has passed the transaction is not blocked:\n%s", out)
		}
	})
}
