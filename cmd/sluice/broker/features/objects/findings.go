package objects

import (
	"context"
	"encoding/binary"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/features/objects/tiering"
	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/log/bucket"
)

// methodFinding reports a replica's finding to its leader. The request is a findingHeader and the names of the bad objects.
var methodFinding = host.Method[tiering.Finding, struct{}]{
	ID: 0x205, Request: host.Codec[tiering.Finding]{Encode: encodeFinding, Decode: decodeFinding}, Response: host.Binary[struct{}](),
	Timeout: 4 * time.Second,
}

type findingHeader struct {
	ID       kafkaproto.PartitionID
	Supplied uint64
}

func encodeFinding(f tiering.Finding) ([]byte, error) {
	header, err := binary.Append(nil, binary.BigEndian, findingHeader{f.ID, f.Supplied})
	if err != nil {
		return nil, err
	}
	return binary.Append(header, binary.BigEndian, f.Bad)
}

func decodeFinding(body []byte) (tiering.Finding, error) {
	var h findingHeader
	at, err := binary.Decode(body, binary.BigEndian, &h)
	bad := make([]bucket.Name, (len(body)-at)/binary.Size(bucket.Name{}))
	if size, namesErr := binary.Decode(body[at:], binary.BigEndian, bad); err != nil || namesErr != nil || at+size != len(body) {
		return tiering.Finding{}, kafkaproto.Corruptf("malformed report of bad objects (%d bytes)", len(body))
	}
	return tiering.Finding{ID: h.ID, Supplied: h.Supplied, Bad: bad}, nil
}

// exchangeFindings sends this broker's findings to the leaders, and receives those of the followers. confirmer may be nil.
func exchangeFindings(env *host.Env, uploader *tiering.Service, confirmer *tiering.Confirmer) {
	methodFinding.Handle(env.Peers, func(_ context.Context, from kafkaproto.NodeID, f tiering.Finding) (struct{}, error) {
		uploader.Found(from, f)
		return struct{}{}, nil
	})
	if confirmer == nil || !env.Peers.Clustered() {
		return
	}
	wake := env.Tasks.Loop(func(ctx context.Context) time.Duration {
		ctx, cancel := task.WithTimeout(ctx, env.Clock, methodFinding.Timeout)
		defer cancel()
		for _, f := range confirmer.Findings() {
			switch leader, _, ok := env.Peers.Leader(f.ID); {
			case ok && leader == env.Peers.Self():
				uploader.Found(leader, tiering.Finding{ID: f.ID, Supplied: f.Supplied}) // the leader watches its own reads
			case ok && ctx.Err() == nil && env.Controller.Image().FeatureLevel() >= feature.Level7:
				if _, err := methodFinding.Call(ctx, env.Peers, leader, f); err != nil {
					env.Logger.Debug("failed to report bad objects", "partition", f.ID.String(), "leader", leader, "error", err)
				}
			}
		}
		return task.Idle
	})
	confirmer.OnFindings(func() { wake(0) })
}
