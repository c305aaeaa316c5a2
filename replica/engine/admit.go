package engine

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
)

const (
	// metadataTopic is Kafka's reserved name for the metadata log. In a cluster the engine replicates that log
	// like a partition, but it belongs to no topic.
	metadataTopic = "__cluster_metadata"
	// maxReplicatedBatch is the largest batch that a peer accepts (transport.Options.MaxBatch). A larger one could
	// never commit. The limit also applies with one replica, because a reassignment can add more.
	maxReplicatedBatch = 128 << 20
)

func (p *Partition) isMetadata() bool { return p.managed && p.tp.Topic == metadataTopic }

// admit rejects a batch that would stop the partition permanently once it was in the log.
func (p *Partition) admit(b batch.Batch, o *AppendOptions) error {
	if p.isMetadata() && !o.Controller {
		return kafkaproto.Faultf(kerr.UnknownTopicOrPartition, "only the controller may append to %s", p.tp)
	}
	if p.clustered && len(b) > maxReplicatedBatch {
		return kafkaproto.Faultf(kerr.MessageTooLarge, "batch of %d bytes exceeds the replication limit of %d bytes",
			len(b), maxReplicatedBatch)
	}
	return nil
}

// SoleVoter reports whether this replica is the partition's only voter. An acks=1 response must then wait for
// WhenAppended: Kafka shows a record to every later request once a sole replica has acknowledged it, and here a
// record is visible only when it is committed. In relaxed mode the append itself commits it.
func (p *Partition) SoleVoter() bool {
	r := p.rep.Load()
	return r == nil || r.seats.Load() == 1
}
