package sim

import (
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/share"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/txn/coordinator"
)

// coordinatorTopics is indexed by the coordinator type of FindCoordinator. In a world, each has one partition.
var coordinatorTopics = []string{meta.ConsumerOffsets, coordinator.StateTopic, meta.ShareGroupState}

// askForNames sends the requests that name a partition's leader, and that no workload sends through the handlers.
func (b *Broker) askForNames(p *Part) {
	if kind := slices.Index(coordinatorTopics, p.tp.Topic); kind >= 0 {
		b.findCoordinator(int8(kind))
		return
	}

	if ep := b.engine.ByID(p.id); ep == nil || !ep.Leadership().Leading { // A leader would open a share partition.
		b.askForShareHints(p)
	}
}

func (b *Broker) findCoordinator(kind int8) {
	const shareKind = 2

	key := fmt.Sprint("g:", kafkaproto.TopicID{1}, ":0") // the form that a share coordinator requires
	req := &kmsg.FindCoordinatorRequest{
		Version: int16(1 + b.w.rng.IntN(6)), CoordinatorType: kind, CoordinatorKey: key, CoordinatorKeys: []string{key},
	}
	if kind == shareKind {
		req.Version = 6
	}
	b.request(req, func(kmsg.Response) {})
}

// askForShareHints sends ShareFetch and ShareAcknowledge to a broker that does not lead the partition.
func (b *Broker) askForShareHints(p *Part) {
	group := new("hints")
	b.request(&kmsg.ShareFetchRequest{
		Version: 2, GroupID: group, MemberID: new("fetches"), MaxBytes: 1, MaxRecords: 1,
		Topics: []kmsg.ShareFetchRequestTopic{{TopicID: p.id.Topic, Partitions: []kmsg.ShareFetchRequestTopicPartition{{}}}},
	}, func(kmsg.Response) {})

	// A simulated connection carries one request, so the session is opened beside the handlers.
	const conn = math.MaxUint64
	member := new("acknowledges")
	shares := b.api.Shares
	shares.Fetch(context.Background(), nil, conn, &kmsg.ShareFetchRequest{Version: 2, GroupID: group, MemberID: member}, nil, func(*share.FetchResult) {})
	defer shares.Disconnected(conn)

	accept := []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{{AcknowledgeTypes: []int8{1}}}
	b.request(&kmsg.ShareAcknowledgeRequest{
		Version: 2, GroupID: group, MemberID: member, ShareSessionEpoch: 1,
		Topics: []kmsg.ShareAcknowledgeRequestTopic{{
			TopicID: p.id.Topic, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{AcknowledgementBatches: accept}},
		}},
	}, func(kmsg.Response) {})
}
