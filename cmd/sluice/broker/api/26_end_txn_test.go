package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

// TestRow20EndTxn runs transactions of new clients: records are shown to readers of what is committed when
// their marker is, and the epoch goes up with each end.
func TestRow20EndTxn(t *testing.T) {
	w := newWriter(t, newRig(t, rigOptions{}))
	eventually(t, "abort of nothing", func() int16 { return w.end(5, false).ErrorCode })
	w.Epoch++
	for i, commit := range []bool{true, false, true} {
		w.seq = 0
		eventually(t, "produce", func() int16 { return w.produce(12).ErrorCode })
		if got := w.stable(); got != int64(3*i) {
			t.Errorf("transaction %d is open, and readers are shown %d", i, got)
		}
		resp := w.end(5, commit)
		wantCode(t, "end", resp.ErrorCode, nil)
		if resp.ProducerID != int64(w.ID) || resp.ProducerEpoch != int16(w.Epoch)+1 {
			t.Fatalf("after transaction %d: %+v", i, resp)
		}
		w.Epoch++
	}
	w.Epoch += 3
	code := w.end(5, true).ErrorCode
	for code == kerr.ConcurrentTransactions.Code { // the last markers are on their way
		code = w.end(5, true).ErrorCode
	}
	wantCode(t, "an epoch to come", code, kerr.ProducerFenced)
}

func TestRow21EndTxnOfOldClients(t *testing.T) {
	w := newWriter(t, newRig(t, rigOptions{}))
	wantCode(t, "nothing is open", w.end(3, true).ErrorCode, kerr.InvalidTxnState)
	for range 2 {
		eventually(t, "add", func() int16 { return w.add(3) })
		wantCode(t, "produce", w.produce(9).ErrorCode, nil)
		wantCode(t, "end", w.end(3, false).ErrorCode, nil)
	}
	eventually(t, "again", func() int16 { return w.end(3, false).ErrorCode })
	wantCode(t, "changed its mind", w.end(3, true).ErrorCode, kerr.InvalidTxnState)
}
