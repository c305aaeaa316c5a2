package marker

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/replica/transport"
	"github.com/sluicelog/sluice/txn/coordinator"
)

// The producer starts its next transaction, with the same epoch, while the verdict is on its way.
func TestStaleVerdictEndsNothing(t *testing.T) {
	w := newWire(t)
	began := w.write()
	err := w.leader.writeForClient(t.Context(), tp0, coord.Marker{Producer: old},
		func(context.Context, coordinator.ClientMarker) (coordinator.MarkerVerdict, error) {
			w.mark(w.coordinator(), 0)
			began = w.write()
			return coordinator.MarkerAllowed, nil
		})
	if !errors.Is(err, kerr.ConcurrentTransactions) {
		t.Errorf("got %v, want CONCURRENT_TRANSACTIONS", err)
	}
	w.wantOpen(began, "a stale verdict")
}

func TestLargeTransactionFitsCalls(t *testing.T) {
	w := newWire(t)
	work := coordinator.Work{Producer: old}
	for i := range 5000 {
		work.Partitions = append(work.Partitions, kafkaproto.TopicPartition{Topic: fmt.Sprintf("%0249d", i)})
	}
	w.lose = true
	done := make(chan struct{})
	w.coordinator().Mark(Shard{shard, 1}, work, func([]kafkaproto.TopicPartition) { close(done) })
	<-done
	sent := 0
	for _, body := range w.calls {
		req := kmsg.WriteTxnMarkersRequest{Version: callVersion}
		if err := req.ReadFrom(body); err != nil || len(body) > transport.MaxCall {
			t.Fatalf("a call has %d bytes: %v", len(body), err)
		}
		for _, m := range req.Markers {
			sent += len(m.Topics)
		}
	}
	if sent != len(work.Partitions) {
		t.Errorf("sent %d of %d markers", sent, len(work.Partitions))
	}
}
