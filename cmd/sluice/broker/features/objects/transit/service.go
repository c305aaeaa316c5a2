package transit

import (
	"crypto/rand"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/jobs"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/replica/engine"
	"github.com/sluicelog/sluice/replica/transport"
)

// Raft is the part of the engine that a link reports to.
type Raft interface {
	Raft(from kafkaproto.NodeID, messages []transport.Message)
	Unreachable(to kafkaproto.NodeID, group kafkaproto.PartitionID)
}

// Options are the surroundings of a Service. Its functions must not block.
type Options struct {
	Clock  clock.Clock
	Logger *slog.Logger
	Random io.Reader // nil means crypto/rand
	Tasks  *task.Group
	Jobs   *jobs.Tracker
	Peers  *host.Peers
	Raft   Raft
	// Memory bounds the bytes of the sections that are sent, and separately of those that are received.
	Memory int64

	// Bucket is nil on a broker without object storage.
	Bucket bucket.Store
	// Owned reports whether this broker may write to the bucket.
	Owned func() bool
	// Rack returns the rack of a broker, or "".
	Rack func(kafkaproto.NodeID) string
	// Active reports whether this node is the active controller.
	Active func() bool
	// InUse reports whether any topic replicates through the bucket.
	InUse func() bool
}

// Service is both ends of the link. Closing Options.Tasks stops it.
type Service struct {
	host.Quiet
	sender      *sender
	sweeper     *sweeper
	wakeSweeper func(within time.Duration)
}

// Start serves the sections of other brokers. It sends no request.
func Start(o Options) *Service {
	if o.Random == nil {
		o.Random = rand.Reader
	}

	store := &meteredStore{store: o.Bucket}
	s := &Service{sender: newSender(&o, store), sweeper: &sweeper{Options: &o, store: store}}
	s.wakeSweeper = o.Tasks.Loop(s.sweeper.round)
	methodDeliver.Handle(o.Peers, (&receiver{Options: &o, store: store}).deliver)
	return s
}

// Detour returns the link for the engine.
func (s *Service) Detour() engine.Detour { return s.sender }

// NoteUse must be called when Options.InUse may have become true.
func (s *Service) NoteUse() {
	if s.sender.Bucket != nil {
		s.wakeSweeper(sweepEvery)
	}
}

// Problems implements host.Part.
func (s *Service) Problems() (problems []health.Problem) {
	if failure, _ := s.sweeper.failure.Load().(string); failure != "" {
		problems = append(problems, health.Problem{
			Kind: "remote_purge_failing", Text: "objects under " + bucket.TransitPrefix + " cannot be deleted: " + failure,
			Remedy: "allow deletions there, and remove holds and locks",
		})
	}

	from := s.sender
	from.mu.Lock()
	defer from.mu.Unlock()
	now := from.Clock.Steady()
	var followers []kafkaproto.NodeID
	for to, l := range from.outbox.links {
		if l.usage.isLasting(now) {
			followers = append(followers, to)
		}
	}
	if len(followers) == 0 {
		return problems
	}

	first, others := slices.Min(followers), ""
	if len(followers) > 1 {
		others = fmt.Sprintf(" (and %d more)", len(followers)-1)
	}
	return append(problems, health.Problem{
		Kind: "replication_direct",
		Text: fmt.Sprintf("broker %d has sent records to broker %d%s directly for most of ten minutes, despite %s=bucket: %s",
			from.Peers.Self(), first, others, config.ReplicationPathKey, from.outbox.links[first].usage.cause),
		Remedy: "correct that cause, or remove the setting from the topics; until then their traffic crosses zones",
	})
}
