package remoteadmin

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/features/objects/ownership"
	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/remotestorage"
)

// method reads a node's attachment. Its timeout is well within the time that a health check waits for a broker.
// It need not follow the distance: the call takes one round trip, and a controller that misses it is asked again.
var method = host.Method[struct{}, attachment]{
	ID: 0x631, Request: host.Binary[struct{}](), Response: host.JSON[attachment](), Timeout: time.Second,
}

// askEvery is the time between two checks of the controllers.
const askEvery = 5 * time.Second

// attachment is a node's response to method. Readers ignore unknown fields.
type attachment struct {
	URL     string          `json:"url"`
	State   ownership.State `json:"state,omitempty"`
	Problem string          `json:"problem,omitempty"`
	// Active are the problems of its work as the active controller.
	Active []health.Problem `json:"active,omitempty"`
}

func (s *Service) attachment() attachment {
	a := attachment{URL: s.Config.Broker().Remote.URL}
	if s.Enabled() {
		status := s.Ownership.Status()
		a.State, a.Problem, a.Active = status.State, status.Problem, append(s.activeProblems(), s.Backups.PauseProblems()...)
	}
	return a
}

// ControllerProblems reports the controllers that cannot use this broker's store. Clients cannot ask a dedicated
// controller. One that does not respond is left to the check of the quorum.
func (s *Service) ControllerProblems(ctx context.Context) []remotestorage.Problem {
	return onWire(s.askControllers(ctx))
}

func (s *Service) askControllers(ctx context.Context) (problems []health.Problem) {
	img := s.Controller.Image()
	if !s.Enabled() || img.FeatureLevel() < feature.Level6 {
		return nil
	}
	var nodes []kafkaproto.NodeID
	for _, n := range img.Nodes() {
		// Brokers get their first URL in a rolling restart, which waits for a healthy cluster at each step.
		controls := !n.IsBroker() || n.ID == s.Controller.Leadership().Leader && img.RemoteOwner().Established
		if controls && n.ID != s.Peers.Self() && s.Peers.Alive(n.ID) {
			nodes = append(nodes, n.ID)
		}
	}
	own := s.attachment()
	for _, theirs := range method.CallAll(ctx, s.Peers, nodes, struct{}{}) {
		remedy := "give that controller the brokers' sluice.remote.* settings and access to the store"
		if theirs.Value.State == ownership.Full {
			remedy = ownership.FullRemedy
		}
		if text := controllerProblem(theirs.Node, own, theirs.Value); theirs.Err == nil && text != "" {
			problems = append(problems, unusable(text, remedy))
		}
		problems = append(problems, theirs.Value.Active...)
	}
	s.controllers.Store(&problems)
	return problems
}

// controllerProblem compares a controller with this broker, and returns "" if it has no problem of its own.
func controllerProblem(id kafkaproto.NodeID, own, theirs attachment) string {
	const effect = "it writes no backups there while it is the active controller"
	switch {
	case theirs.URL == "":
		return fmt.Sprintf("controller %d has no %s; %s", id, config.RemoteURLKey, effect)
	case strings.TrimSuffix(theirs.URL, "/") != strings.TrimSuffix(own.URL, "/"):
		return fmt.Sprintf("controller %d has %s=%.600q, and not %q; %s", id, config.RemoteURLKey, theirs.URL, own.URL, effect)
	case theirs.State != own.State && slices.Contains([]ownership.State{ownership.Unreachable, ownership.Missing, ownership.Full}, theirs.State):
		return fmt.Sprintf("controller %d: %.1000s", id, strings.TrimSuffix(theirs.Problem, "; "+ownership.FullRemedy))
	}
	return ""
}
