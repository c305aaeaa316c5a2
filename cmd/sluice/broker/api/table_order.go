package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto/mirrors"
	"github.com/sluicelog/sluice/kafkaproto/phases"
	"github.com/sluicelog/sluice/kafkaproto/remotestorage"
	"github.com/sluicelog/sluice/kafkaproto/restore"
)

// footprintOf returns the footprint of a decoded request.
func footprintOf(r *Request) footprint {
	f := r.row.footprintOf(r.Body)
	if f.ordering.usesGroups() && !r.broker.Groups.IsReady() {
		f.ordering = exclusive // It may have to create the offsets topic before it reaches the coordinator.
	}
	if req, ok := r.Body.(*kmsg.ListOffsetsRequest); ok && r.broker.namesView(req) {
		f = footprint{ordering: readsSlowly, key: f.key} // It may have to scan, and shows the offsets of another topic.
	}
	return f
}

// footprintOf returns the footprint of a request of this API.
func (r *Row) footprintOf(body kmsg.Request) footprint {
	f := footprint{ordering: r.order}
	if r.footprint != nil {
		f = r.footprint(body)
	}

	f.key = r.Key
	return f
}

func produceFootprint(body kmsg.Request) footprint {
	if body.(*kmsg.ProduceRequest).TransactionID != nil {
		return footprint{ordering: writesInTransaction}
	}
	return footprint{ordering: writesPartitions}
}

// listOffsetsFootprint sets a search apart, because it may wait for object storage.
func listOffsetsFootprint(body kmsg.Request) footprint {
	topics := body.(*kmsg.ListOffsetsRequest).Topics
	f := footprint{ordering: readsEnds}
	if len(topics) == 1 {
		f.subject = topics[0].Topic
	}

	for _, t := range topics {
		for _, p := range t.Partitions {
			if p.Timestamp != listLatest && p.Timestamp != listEarliest {
				f.ordering = readsSlowly
			}
		}
	}
	return f
}

func shareOffsetsFootprint(body kmsg.Request) footprint {
	f := footprint{ordering: readsPartitions}
	if req := body.(*kmsg.DescribeShareGroupOffsetsRequest); len(req.Groups) == 1 && req.UnknownTags.Len() == 0 {
		f.subject = req.Groups[0].GroupID
	}
	return f
}

func initProducerIDFootprint(body kmsg.Request) footprint {
	if twoPhase, ok := body.(*phases.InitProducerIDRequest); ok {
		body = &twoPhase.Known
	}
	if id := body.(*kmsg.InitProducerIDRequest).TransactionalID; id != nil {
		return transactionFootprint(*id)
	}
	return footprint{ordering: ofConnection}
}

func addPartitionsFootprint(body kmsg.Request) footprint {
	return transactionFootprint(body.(*kmsg.AddPartitionsToTxnRequest).TransactionalID) // Empty in the versions that name several.
}

func addOffsetsFootprint(body kmsg.Request) footprint {
	return transactionFootprint(body.(*kmsg.AddOffsetsToTxnRequest).TransactionalID)
}

func endTxnFootprint(body kmsg.Request) footprint {
	return transactionFootprint(body.(*kmsg.EndTxnRequest).TransactionalID)
}

func transactionFootprint(id string) footprint {
	return footprint{ordering: ofTransaction, subject: id}
}

func mirrorsFootprint(body kmsg.Request) footprint {
	action := body.(*mirrors.Request).Action
	return exclusiveIf(action != mirrors.Describe && action != mirrors.Check && action != mirrors.Preview)
}

func restoreFootprint(body kmsg.Request) footprint {
	action := body.(*restore.Request).Action
	return exclusiveIf(action == restore.Start || action == restore.Cancel)
}

func remoteStorageFootprint(body kmsg.Request) footprint {
	action := body.(*remotestorage.Request).Action
	return exclusiveIf(action == remotestorage.Claim || action == remotestorage.Prune || action == remotestorage.PruneTopic)
}

func exclusiveIf(changes bool) footprint {
	if changes {
		return footprint{ordering: exclusive}
	}
	return footprint{ordering: readsSlowly}
}
