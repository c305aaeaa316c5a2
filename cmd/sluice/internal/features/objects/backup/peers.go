package backup

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/sluicelog/sluice/kafkaproto"
)

// Method is the peer stream that Service.ServePeer handles.
const Method uint16 = 0x630

type operation string

const (
	readPositions  operation = "read-positions"
	writePositions operation = "write-positions"
	reportSeeding  operation = "report-seeding"
	discardSeeds   operation = "discard-seeds"
	readProgress   operation = "read-progress"
	releaseStarts  operation = "release-starts"
)

// peerRequest is work that the controller gives to one broker.
type peerRequest struct {
	Operation operation `json:"operation"`
	// Image is the metadata version that the broker must apply first.
	Image  int64      `json:"image"`
	Groups []byte     `json:"groups,omitempty"`
	Starts []progress `json:"starts,omitempty"`
}

type peerResponse struct {
	// Groups has all groups of Shards. Epoch is the highest leader epoch of the broker's replicas.
	Shards []int32                `json:"shards,omitempty"`
	Groups []byte                 `json:"groups,omitempty"`
	Epoch  kafkaproto.LeaderEpoch `json:"epoch,omitempty"`
	// Defaults are the broker's values of removalSettings.
	Defaults map[string]string `json:"defaults,omitempty"`
	Progress []progress        `json:"progress,omitempty"`
	// Unseeded counts the broker's replicas that are not seeded yet.
	Unseeded int    `json:"unseeded,omitempty"`
	Problem  string `json:"problem,omitempty"`
	Blocked  bool   `json:"blocked,omitempty"`
}

func (s *Service) isUp(node kafkaproto.NodeID) bool {
	return node == s.o.Controller.NodeID() || s.o.Up != nil && s.o.Up(node)
}

// call sends a request to a broker, which may be this one. The response may be valid despite an error.
func (s *Service) call(ctx context.Context, node kafkaproto.NodeID, req peerRequest) (resp peerResponse, err error) {
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	if node == s.o.Controller.NodeID() {
		resp = s.respond(ctx, req)
	} else if resp, err = s.callPeer(ctx, node, req); err != nil {
		return peerResponse{}, fmt.Errorf("broker %d: %w", node, err)
	}
	switch {
	case resp.Blocked:
		return resp, blockedf("broker %d: %s", node, resp.Problem)
	case resp.Problem != "":
		return resp, fmt.Errorf("broker %d: %s", node, resp.Problem)
	}
	return resp, nil
}

func (s *Service) callPeer(ctx context.Context, node kafkaproto.NodeID, req peerRequest) (resp peerResponse, err error) {
	body, err := json.Marshal(req)
	if err != nil {
		return resp, err
	}
	stream, err := s.o.Stream(ctx, node, Method, body)
	if err != nil {
		return resp, err
	}
	err = json.NewDecoder(io.LimitReader(stream, maxFileSize)).Decode(&resp)
	return resp, errors.Join(err, stream.Close())
}

// ServePeer handles Method.
func (s *Service) ServePeer(ctx context.Context, body []byte) (io.ReadCloser, error) {
	var req peerRequest
	if err := json.Unmarshal(body, &req); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	defer context.AfterFunc(s.ctx, cancel)()
	body, err := json.Marshal(s.respond(ctx, req))
	return io.NopCloser(bytes.NewReader(body)), err
}

func (s *Service) respond(ctx context.Context, req peerRequest) (resp peerResponse) {
	for s.o.Controller.Image().Version() < req.Image {
		if !s.sleep(ctx, pollInterval/10, nil) {
			return peerResponse{Problem: "its metadata is behind that of the controller"}
		}
	}
	var err error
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
	default:
		err = fmt.Errorf("unknown operation %.40q", req.Operation)
	}
	if err != nil {
		resp.Problem, resp.Blocked = textOf(err), isBlocked(err)
	}
	return resp
}
