package txn

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/txn/coordinator"
	"github.com/sluicelog/sluice/txn/relay"
)

// clientMarkersTimeout bounds a client's WriteTxnMarkers request, which carries no timeout.
const clientMarkersTimeout = 10 * time.Second

// WriteClientMarkers handles a client's WriteTxnMarkers request. It blocks.
func (t *Transactions) WriteClientMarkers(req *kmsg.WriteTxnMarkersRequest) *kmsg.WriteTxnMarkersResponse {
	ctx, cancel := context.WithTimeout(context.Background(), clientMarkersTimeout)
	defer cancel()
	return t.Markers.WriteForClient(ctx, req, func(ctx context.Context, m coordinator.ClientMarker) (coordinator.MarkerVerdict, error) {
		verdict, err := t.judgeMarker(ctx, m)
		if err != nil {
			err = kafkaproto.Faultf(kerr.CoordinatorNotAvailable, "cannot verify that the transaction is hanging: %v", err)
		}
		return verdict, err
	})
}

func (t *Transactions) judgeMarker(ctx context.Context, m coordinator.ClientMarker) (coordinator.MarkerVerdict, error) {
	home := t.home()
	if home == nil { // only current metadata proves that there is no coordinator
		err := task.AwaitErr(ctx, t.o.Controller.Refresh)
		if home = t.home(); err != nil || home == nil {
			return coordinator.MarkerUnknown, err
		}
	}
	leaders := make([]kafkaproto.NodeID, len(home.Partitions))
	for i := range leaders {
		leaders[i] = relay.Local // without a known leader, the local shard reports the error
		id := kafkaproto.PartitionID{Topic: home.ID, Partition: int32(i)}
		if p := t.o.Engine.ByID(id); t.o.Peers == nil || p != nil && p.Leadership().Leading {
			continue
		}
		if n, _, ok := t.o.Peers.Leader(id); ok {
			leaders[i] = n
		}
	}
	return t.Relay.JudgeMarker(ctx, leaders, m)
}
