package remoteadmin

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/internal/features/objects/ownership"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/remotestorage"
)

// Method is the peer call that Service.ServePeer handles. Its request is empty.
const Method uint16 = 0x631

// peerTimeout is well within the time that a health check waits for a broker.
const peerTimeout = time.Second

// Peers reach the other nodes of a cluster.
type Peers interface {
	Alive(kafkaproto.NodeID) bool
	CallPeer(ctx context.Context, to kafkaproto.NodeID, method uint16, body []byte) ([]byte, error)
}

// attachment is a node's response to Method. Readers ignore unknown fields.
type attachment struct {
	URL     string          `json:"url"`
	State   ownership.State `json:"state,omitempty"`
	Problem string          `json:"problem,omitempty"`
}

func (s *Service) attachment() attachment {
	a := attachment{URL: s.Config.Broker().Remote.URL}
	if s.Enabled() {
		status := s.Ownership.Status()
		a.State, a.Problem = status.State, status.Problem
	}
	return a
}

// ServePeer handles Method.
func (s *Service) ServePeer() ([]byte, error) { return json.Marshal(s.attachment()) }

// ControllerProblems reports the controllers that cannot use this broker's store. Clients cannot ask a dedicated
// controller. One that does not respond is left to the check of the quorum.
func (s *Service) ControllerProblems(ctx context.Context) []remotestorage.Problem {
	img := s.Image()
	if !s.Enabled() || s.Peers == nil || img.FeatureLevel() < feature.Level6 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	own, active := s.attachment(), s.ActiveController()
	problems := make([]remotestorage.Problem, len(img.Nodes()))
	var calls sync.WaitGroup
	for i, n := range img.Nodes() {
		// Brokers get their first URL in a rolling restart, which waits for a healthy cluster at each step.
		controls := !n.IsBroker() || n.ID == active && img.RemoteOwner().Established
		if !controls || n.ID == s.Node || !s.Peers.Alive(n.ID) {
			continue
		}
		calls.Go(func() {
			var theirs attachment
			if body, err := s.Peers.CallPeer(ctx, n.ID, Method, nil); err == nil && json.Unmarshal(body, &theirs) == nil {
				problems[i] = remotestorage.Problem{Kind: "remote_unusable", Text: controllerProblem(n.ID, own, theirs)}
			}
		})
	}
	calls.Wait()
	return slices.DeleteFunc(problems, func(p remotestorage.Problem) bool { return p.Text == "" })
}

// controllerProblem compares a controller with this broker, and returns "" if it has no problem of its own.
func controllerProblem(id kafkaproto.NodeID, own, theirs attachment) string {
	const advice = "it writes no backups there while it is the active controller. Give it the brokers' sluice.remote.* settings"
	switch {
	case theirs.URL == "":
		return fmt.Sprintf("controller %d has no %s; %s", id, config.RemoteURLKey, advice)
	case strings.TrimSuffix(theirs.URL, "/") != strings.TrimSuffix(own.URL, "/"):
		return fmt.Sprintf("controller %d has %s=%.600q, and not %q; %s", id, config.RemoteURLKey, theirs.URL, own.URL, advice)
	case theirs.State != own.State && (theirs.State == ownership.Unreachable || theirs.State == ownership.Missing):
		return fmt.Sprintf("controller %d: %.1000s", id, theirs.Problem)
	}
	return ""
}
