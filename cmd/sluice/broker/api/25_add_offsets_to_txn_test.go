package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestRow18AddOffsets(t *testing.T) {
	w := newWriter(t, newRig(t, rigOptions{}))
	for v := range int16(5) {
		req := kmsg.NewPtrAddOffsetsToTxnRequest()
		req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Group = w.id, int64(w.ID), int16(w.Epoch), "g"
		wantCode(t, "add", ask[*kmsg.AddOffsetsToTxnResponse](w.c, req, v).ErrorCode, nil)
		req.ProducerEpoch = 7
		want := kerr.ProducerFenced
		if v < 2 {
			want = kerr.InvalidProducerEpoch
		}
		wantCode(t, "another epoch", ask[*kmsg.AddOffsetsToTxnResponse](w.c, req, v).ErrorCode, want)
	}
}
