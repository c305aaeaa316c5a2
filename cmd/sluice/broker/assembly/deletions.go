package assembly

import (
	"fmt"
	"slices"
	"sync"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/convert"
	"github.com/sluicelog/sluice/log/gate"
	"github.com/sluicelog/sluice/log/salvage"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/replica/engine"
)

// finishDeletions removes the logs of topics whose deletion a crash interrupted, and of replicas that were reassigned
// while this broker was down. A log that the metadata merely does not mention is kept (N2).
func (b *Broker) finishDeletions() error {
	img := b.Controller.Image()
	metadata, _ := quorum.MetadataPartition()
	deletedTopics := sync.OnceValues(b.Controller.Deleted) // replays the metadata log
	var gone unwanted
	for _, l := range b.Store.Logs() {
		id := l.ID()
		if id == metadata {
			continue
		}
		if t := img.TopicByID(id.Topic); t != nil {
			switch {
			case !b.reassigned(t, id.Partition):
			case b.mayBeLastCopy(l, t.Partitions[id.Partition]):
				if err := b.Store.KeepLog(l); err != nil {
					b.o.Logger.Error("failed to set aside a reassigned replica; the next start tries again", "error", err)
				}
			default:
				b.o.Logger.Info("removing a replica that was reassigned to another broker", "partition", l.TP().String())
				gone.moved = append(gone.moved, id)
			}
			continue
		}
		if img.WasDeleted(id.Topic) { // also covers a deletion that this broker missed by receiving a snapshot
			gone.deleted = append(gone.deleted, id)
			continue
		}
		switch deleted, err := deletedTopics(); {
		case err != nil:
			return err
		case deleted[id.Topic]:
			gone.deleted = append(gone.deleted, id)
		default:
			b.o.Logger.Warn("no topic in the metadata owns this log; it stays on disk and is not served; see `sluice docs operate/troubleshoot`",
				"partition", l.TP().String(), "topic_id", id.Topic.String())
		}
	}
	b.removeReplicas(gone, b.Store.DeleteLogs)
	return nil
}

// unwanted are local replicas that the committed metadata no longer has.
type unwanted struct {
	deleted []kafkaproto.PartitionID // with their topic
	moved   []kafkaproto.PartitionID // by a reassignment, which ends only when the new replicas have caught up
}

func (b *Broker) removeReplicas(gone unwanted, remove func(...kafkaproto.PartitionID) error) {
	pass := func(ids []kafkaproto.PartitionID, why gate.Reason) {
		if len(ids) == 0 {
			return
		}
		if err := b.Gate.Pass(fmt.Sprint("replicas ", ids), why, func() error { return remove(ids...) }); err != nil {
			b.o.Logger.Error("failed to delete partitions; the broker retries, unless health asks for a restart", "error", err)
		}
	}
	pass(gone.deleted, gate.Command("DeleteTopics"))
	pass(gone.moved, gate.Copy("the assigned replicas", nil))
}

// setAsideStrays frees the directory names of replicas that are about to be opened. A name can be held by an earlier topic
// whose creation or deletion the metadata no longer records. Without proof of a deletion the files are kept (N2).
func (b *Broker) setAsideStrays(specs []engine.Spec) {
	if b.peers == nil && convert.AwaitsRepair(b.o.FS, b.o.Dir) {
		return // the repair of the import needs Kafka's logs under their names
	}
	for i := range specs {
		if err := b.Store.SetAsideStray(specs[i].ID, specs[i].TP); err != nil {
			b.o.Logger.Error("failed to set aside the log of an earlier topic; the new replica cannot open; check the disk",
				"partition", specs[i].TP.String(), "error", err)
		}
	}
}

// reassigned reports whether a partition exists and has no replica on this broker.
func (b *Broker) reassigned(t *meta.Topic, partition int32) bool {
	if b.peers == nil || int(partition) >= len(t.Partitions) {
		return false
	}
	_, here := t.Partitions[partition].ReplicaOn(b.Controller.NodeID())
	return !here
}

// mayBeLastCopy reports whether a log that is no longer assigned to this broker may hold records that its partition lacks.
// That is so if the partition is short of replicas, or if an unclean recovery may have undone or skipped the reassignment.
func (b *Broker) mayBeLastCopy(l *store.Log, p meta.Partition) bool {
	if !l.MayHoldRecords() {
		return false
	}
	metadata, _ := quorum.MetadataPartition()
	return salvage.Separates(b.metadataTerm, b.Store.RaftTerm(metadata)) || b.Store.RaftTerm(l.ID()) >= salvage.TermGap ||
		p.WasRecovered() || slices.ContainsFunc(p.Replicas, func(r meta.Replica) bool { return r.Lost || r.State == meta.ReplicaHealing })
}

// keepUnrecovered sets aside the reassigned replicas that have missed an unclean recovery, and returns the others.
func (b *Broker) keepUnrecovered(t *meta.Topic, moved []kafkaproto.PartitionID) []kafkaproto.PartitionID {
	return slices.DeleteFunc(moved, func(id kafkaproto.PartitionID) bool {
		l := b.Engine.ByID(id).Log()
		if !t.Partitions[id.Partition].WasRecovered() || !l.MayHoldRecords() || l.Offline() == nil && b.Store.RaftTerm(id) >= salvage.TermGap {
			return false
		}
		if err := b.Engine.Keep(id); err != nil {
			b.o.Logger.Error("failed to set aside a reassigned replica; the next start tries again", "error", err)
		}
		return true
	})
}
