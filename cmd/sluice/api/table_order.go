package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto/mirrors"
	"github.com/sluicelog/sluice/kafkaproto/phases"
	"github.com/sluicelog/sluice/kafkaproto/remotestorage"
	"github.com/sluicelog/sluice/kafkaproto/restore"
)

// footprintOf returns the footprint of a request of this API.
func (r *Row) footprintOf(body kmsg.Request) footprint {
	f := footprint{ordering: r.order, counted: !r.passable}
	if r.footprint != nil {
		f = r.footprint(body)
	}

	f.key = r.Key
	return f
}

func produceFootprint(body kmsg.Request) footprint {
	if body.(*kmsg.ProduceRequest).TransactionID != nil {
		return footprint{ordering: writesInTransaction, counted: true}
	}
	return footprint{ordering: writesPartitions, counted: true}
}

// listOffsetsFootprint lets later requests pass a search, which may wait for object storage.
func listOffsetsFootprint(body kmsg.Request) footprint {
	for _, t := range body.(*kmsg.ListOffsetsRequest).Topics {
		for _, p := range t.Partitions {
			if p.Timestamp != listLatest && p.Timestamp != listEarliest {
				return footprint{ordering: readsPartitions}
			}
		}
	}
	return footprint{ordering: readsPartitions, counted: true}
}

func initProducerIDFootprint(body kmsg.Request) footprint {
	if twoPhase, ok := body.(*phases.InitProducerIDRequest); ok {
		body = &twoPhase.Known
	}
	if id := body.(*kmsg.InitProducerIDRequest).TransactionalID; id != nil {
		return transactionFootprint(*id)
	}
	return footprint{ordering: pipelined, counted: true}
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
	return footprint{ordering: ofTransaction, counted: true, transaction: id}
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
		return footprint{ordering: exclusive, counted: true}
	}
	return footprint{ordering: pipelined, counted: true}
}
