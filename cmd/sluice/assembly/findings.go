package assembly

import (
	"context"
	"encoding/binary"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/internal/features/objects/tiering"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/log/bucket"
)

// methodFinding is the peer method that reports a replica's tiering.Finding to its leader. The request is a findingHeader
// and the names of the bad objects. The response is empty.
const methodFinding uint16 = 0x205

type findingHeader struct {
	ID       kafkaproto.PartitionID
	Supplied uint64
}

// reportFindings sends this broker's findings to the leaders. The confirmer schedules the next round while there are any.
func (b *Broker) reportFindings(ctx context.Context) time.Duration {
	c := b.peers
	if c.controller.Load() == nil {
		return task.Idle
	}
	ctx, cancel := context.WithTimeout(ctx, 4*time.Second)
	defer cancel()
	for _, f := range b.objects.confirmer.Findings() {
		switch lead, ok := c.member.Leader(f.ID); {
		case ok && lead.Node == c.self():
			b.Tiering().Found(c.self(), tiering.Finding{ID: f.ID, Supplied: f.Supplied}) // the leader watches its own reads
		case ok && ctx.Err() == nil && b.featureLevel() >= feature.Level7:
			body, err := binary.Append(nil, binary.BigEndian, findingHeader{f.ID, f.Supplied})
			if err == nil {
				body, err = binary.Append(body, binary.BigEndian, f.Bad)
			}
			if err == nil {
				_, err = c.member.CallPeer(ctx, lead.Node, methodFinding, body)
			}
			if err != nil {
				b.o.Logger.Debug("failed to report bad objects", "partition", f.ID.String(), "leader", lead.Node, "error", err)
			}
		}
	}
	return task.Idle
}

// handleFinding serves methodFinding on the leader.
func (b *Broker) handleFinding(_ context.Context, from kafkaproto.NodeID, body []byte) ([]byte, error) {
	var h findingHeader
	at, err := binary.Decode(body, binary.BigEndian, &h)
	bad := make([]bucket.Name, (len(body)-at)/binary.Size(bucket.Name{}))
	if size, namesErr := binary.Decode(body[at:], binary.BigEndian, bad); err != nil || namesErr != nil || at+size != len(body) {
		return nil, kafkaproto.Corruptf("malformed report of bad objects (%d bytes)", len(body))
	}
	b.Tiering().Found(from, tiering.Finding{ID: h.ID, Supplied: h.Supplied, Bad: bad})
	return nil, nil
}
