package backup

import (
	"context"
	"fmt"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

// method gives work of the controller to one broker.
var method = host.Method[peerRequest, peerResponse]{
	ID: 0x630, Request: host.JSON[peerRequest](), Response: host.JSON[peerResponse](), Timeout: commandTimeout, StreamLimit: maxFileSize,
}

type operation string

const (
	readPositions  operation = "read-positions"
	writePositions operation = "write-positions"
	reportSeeding  operation = "report-seeding"
	discardSeeds   operation = "discard-seeds"
	readProgress   operation = "read-progress"
	releaseStarts  operation = "release-starts"

	// These need feature level 12.
	addPositions       operation = "add-positions"
	reportTopicSeeding operation = "report-topic-seeding"
)

// peerRequest is work that the controller gives to one broker.
type peerRequest struct {
	Operation operation `json:"operation"`
	// Image is the metadata version that the broker must apply first.
	Image  int64      `json:"image"`
	Groups []byte     `json:"groups,omitempty"`
	Starts []progress `json:"starts,omitempty"`
	Topic  string     `json:"topic,omitempty"`
}

type peerResponse struct {
	// Groups has all groups of Shards. Epoch is the highest leader epoch of the broker's replicas.
	Shards []int32                `json:"shards,omitempty"`
	Groups []byte                 `json:"groups,omitempty"`
	Epoch  kafkaproto.LeaderEpoch `json:"epoch,omitempty"`
	// Defaults are the broker's values of removalSettings.
	Defaults map[string]string `json:"defaults,omitempty"`
	Progress []progress        `json:"progress,omitempty"`
	// Skipped are the groups that could not get their positions.
	Skipped []string `json:"skipped,omitempty"`
	// Unseeded counts the broker's replicas that are not seeded yet.
	Unseeded int    `json:"unseeded,omitempty"`
	Problem  string `json:"problem,omitempty"`
	Blocked  bool   `json:"blocked,omitempty"`
}

// call sends a request to a broker, which may be this one. The response may be valid despite an error.
func (s *Service) call(ctx context.Context, node kafkaproto.NodeID, req peerRequest) (peerResponse, error) {
	resp, err := method.Call(ctx, s.o.Peers, node, req)
	switch {
	case err != nil:
		return peerResponse{}, fmt.Errorf("broker %d: %w", node, err)
	case resp.Blocked:
		return resp, blockedf("broker %d: %s", node, resp.Problem)
	case resp.Problem != "":
		return resp, fmt.Errorf("broker %d: %s", node, resp.Problem)
	}
	return resp, nil
}

// respond reports a failure in the response, so its error is always nil.
func (s *Service) respond(ctx context.Context, _ kafkaproto.NodeID, req peerRequest) (resp peerResponse, err error) {
	if s.o.Controller.AwaitVersion(ctx, req.Image) != nil {
		return peerResponse{Problem: "its metadata is behind that of the controller"}, nil
	}
	switch req.Operation {
	case readPositions:
		resp, err = s.readLocalGroups(ctx)
		img := s.o.Controller.Image()
		resp.Defaults = removalDefaults(s.o.Config.Static(), img, img.BrokerConfig(""), s.o.Controller.NodeID())
	case writePositions:
		err = s.writeLocalGroups(ctx, req.Groups)
	case readProgress:
		resp.Progress = s.localProgress()
	case releaseStarts:
		s.released.add(s.o.Controller.Image(), req.Starts)
	case discardSeeds:
		err = s.seeder.discard()
	case reportSeeding:
		resp.Unseeded, err = s.seeder.status()
	case addPositions:
		resp.Skipped, err = s.addLocalPositions(ctx, req.Groups)
	case reportTopicSeeding:
		resp.Unseeded, err = s.topicSeeders.status(s.o.Controller.Image().Topic(req.Topic))
	default:
		err = fmt.Errorf("unknown operation %.40q", req.Operation)
	}
	if err != nil {
		resp.Problem, resp.Blocked = textOf(err), isBlocked(err)
	}
	return resp, nil
}

// eachAlive calls work in parallel for the nodes that are alive.
func (s *Service) eachAlive(ctx context.Context, nodes []*meta.Node, work func(*meta.Node)) {
	task.Parallel(ctx, len(nodes), func(i int) {
		if s.o.Peers.Alive(nodes[i].ID) {
			work(nodes[i])
		}
	})
}
