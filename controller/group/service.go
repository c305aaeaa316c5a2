package group

import (
	"crypto/rand"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/usage"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/jobs"
	"github.com/sluicelog/sluice/kafkaproto/units"
)

// OffsetsTopic is the internal topic that holds groups and offsets, by Kafka's name.
const OffsetsTopic = "__consumer_offsets"

// Config is what the operator may set; DefaultConfig gives Kafka's values.
type Config struct {
	MinSessionMs        int32 // group.min.session.timeout.ms
	MaxSessionMs        int32 // group.max.session.timeout.ms
	InitialDelayMs      int32 // group.initial.rebalance.delay.ms
	MaxSize             int   // group.max.size
	NewMemberJoinMs     int32 // how long a newcomer's join may take; a constant in Kafka
	OffsetRetentionMs   int64 // offsets.retention.minutes
	RetentionCheckMs    int64 // offsets.retention.check.interval.ms
	MaxMetadataBytes    int   // offset.metadata.max.bytes, in UTF-16 units as Kafka counts it
	MaxGroupRecordBytes int   // limit of a group's record, unless Options.MaxMessageBytes is higher
	MaxPendingPerGroup  int   // sluice.group.max.pending.members (KIP-394)
	CommitTimeoutMs     int64 // offsets.commit.timeout.ms, for every answer

	// KeepOffsets keeps an offset beyond OffsetRetentionMs while it decides what its group reads (abandoned.go).
	KeepOffsets bool
	// MaxAbandoned and MaxAbandonedBytes bound the groups that only KeepOffsets keeps, over all shards.
	MaxAbandoned, MaxAbandonedBytes int
}

// DefaultConfig gives Kafka's defaults.
func DefaultConfig() Config {
	return Config{
		MinSessionMs: 6_000, MaxSessionMs: 1_800_000,
		InitialDelayMs: 3_000, MaxSize: 1<<31 - 1, NewMemberJoinMs: 300_000,
		OffsetRetentionMs: 7 * 24 * 3600 * 1000, RetentionCheckMs: 600_000,
		MaxMetadataBytes: 4096, MaxGroupRecordBytes: 1_000_000, MaxPendingPerGroup: 10_000,
		CommitTimeoutMs: 5_000,
	}
}

// Topics is one immutable generation of the cluster's topics.
type Topics interface {
	// Topic finds a topic by name.
	Topic(name string) (id kafkaproto.TopicID, partitions int32, ok bool)
	// TopicName finds a topic's name by its id.
	TopicName(id kafkaproto.TopicID) (string, bool)
}

// Client is who sends a request.
type Client struct {
	ID   string      // client id
	Host string      // address as Kafka prints it: /127.0.0.1
	User *usage.User // who is charged; nil for no limit
}

// Options is what a Service is made of.
type Options struct {
	Clock  clock.Clock
	Logger *slog.Logger
	Config Config
	// Topics gives the newest generation of the topics.
	Topics func() Topics
	// Image returns the current metadata and Settings resolves group settings. If Image is nil, the service supports
	// only classic groups.
	Image    func() *meta.Image
	Settings *config.Resolver
	// LeaderEpoch returns the latest known leader epoch of a partition, or NoEpoch. It may be nil.
	LeaderEpoch func(kafkaproto.PartitionID) kafkaproto.LeaderEpoch
	// Resume may change the offsets of starts for OffsetFetch, and then calls done. It must not block, and may be nil.
	Resume func(starts []Start, done func())
	// Bounds asks the leaders of partitions, and calls done within about a second. It must not block, and may be nil.
	Bounds func(partitions []kafkaproto.PartitionID, done func(Bounds))
	// Permanent reports whether an offset of a group, with its metadata, never counts as abandoned. It may be nil.
	Permanent func(group, metadata string) bool
	// MaxMessageBytes returns the current max.message.bytes of OffsetsTopic. It may be nil.
	MaxMessageBytes func() int
	// Refresh calls back when Topics knows all that was committed before the call; nil: it always does.
	Refresh func(done func(error))
	// Open finds the log of a partition of OffsetsTopic.
	Open func(partition int32) (coord.Log, error)
	// EnsureTopic creates OffsetsTopic and returns when its partitions can be opened. It may
	// block: the service calls it on a goroutine of its own, once at a time.
	EnsureTopic func() error
	// OnRebalance is called by the shards, and must not wait. It may be nil.
	OnRebalance func(RebalanceEvent)
	// Random draws member ids; nil is crypto/rand.
	Random io.Reader
	// Workers run the shards; 0 runs them, and EnsureTopic, on the caller.
	Workers int
	// Jobs, if set, receives the results of background work.
	Jobs *jobs.Tracker
}

// Service is the group coordinator as the API handlers see it. Every method answers through its
// reply function, exactly once, perhaps before it returns and perhaps much later on another
// goroutine. A request's memory may be used until then; what is kept longer is copied.
type Service struct {
	o        Options
	log      *slog.Logger
	rt       coord.Runner[input, any]
	counters *coord.Counters
	cluster  cluster
	// home is OffsetsTopic.
	home    *coord.Home
	moments atomic.Uint64 // see Moment
	ledger  usage.Ledger

	deleteShareState atomic.Pointer[func(group string, done func(error))]
	onExpiry         atomic.Pointer[func([]GroupStats)]
}

// New makes the service; Start loads what there is.
func New(o Options) *Service {
	if o.Random == nil {
		o.Random = rand.Reader
	}
	if o.Refresh == nil {
		o.Refresh = func(done func(error)) { done(nil) }
	}
	s := &Service{o: o, log: o.Logger.With("component", "group")}
	s.cluster = clusterOf(&s.o)
	rt := coord.New(coord.Options[input, any]{
		Clock: o.Clock, Logger: s.log, Name: "group", Workers: o.Workers, Open: o.Open, WaitForLoad: true, Jobs: o.Jobs,
		NewMachine: func(partition int32) coord.Machine[input, any] {
			m := newMachine(o.Config, s.cluster)
			m.made, m.env.Charges.Ledger = s.Moment(), &s.ledger
			m.env.Rebalances.Notify, m.onExpiry = o.OnRebalance, s.reportExpiry
			m.checkTopics = func() { s.sweep(partition, m) }
			m.withBounds = s.boundsFor(partition, m)
			return m
		},
		CommitTimeout: units.Duration(o.Config.CommitTimeoutMs, time.Millisecond),
	})
	s.rt, s.counters = rt, &rt.Counters
	s.home = coord.NewHome(coord.HomeOptions{
		Topic: OffsetsTopic, Partitions: s.partitions, Ensure: o.EnsureTopic, Inline: o.Workers == 0, Logger: s.log,
	})
	return s
}

// Start loads every partition of OffsetsTopic, so that sessions run out and groups are listed
// although nobody asks for them.
func (s *Service) Start() {
	n := s.partitions()
	for p := range n {
		s.rt.Load(p)
	}
}

// Close answers who waits and stops the workers.
func (s *Service) Close() {
	s.home.Close()
	s.rt.Close()
	s.home.Wait()
}

// Lead tells that this broker leads a partition of OffsetsTopic from now on: its groups are loaded.
func (s *Service) Lead(partition int32) { s.rt.Load(partition) }

// Resign tells that it leads it no longer: who asks for its groups is sent on.
func (s *Service) Resign(partition int32) {
	s.rt.Unload(partition, kafkaproto.Faultf(kerr.NotCoordinator, "another broker coordinates the groups of %s-%d", OffsetsTopic, partition))
}

// Counters are the runtime's counters: loads, appends, drops.
func (s *Service) Counters() *coord.Counters { return s.counters }

// partitions is the number of partitions of OffsetsTopic; 0 when it is not there.
func (s *Service) partitions() int32 {
	_, n, _ := s.o.Topics().Topic(OffsetsTopic)
	return n
}

// Ready calls done when OffsetsTopic exists, creating it if need be; an error carries
// COORDINATOR_NOT_AVAILABLE.
func (s *Service) Ready(done func(error)) { s.home.Ready(done) }

// IsReady reports whether OffsetsTopic exists. Until then, requests may reach their group in any order.
func (s *Service) IsReady() bool { return s.partitions() > 0 }

// ask submits an input for a group that has to be there already. Without OffsetsTopic there are no
// groups, and an empty machine knows the answer.
func (s *Service) ask(group string, in input, done func(any, error)) {
	if n := s.partitions(); n > 0 {
		s.rt.Submit(coord.PartitionOf(group, n), in, done)
		return
	}
	var e coord.Effects[any]
	newMachine(s.o.Config, s.cluster).Step(coord.Now{}, 1, in, &e)
	if len(e.Entries) != 0 || len(e.Replies) != 1 {
		panic(fmt.Sprintf("%T of group %q without a log: %d entries, %d replies",
			in, group, len(e.Entries), len(e.Replies)))
	}
	done(e.Replies[0].Out, nil)
}

// tell submits an input that may make a group, after OffsetsTopic if need be.
func (s *Service) tell(group string, in input, done func(any, error)) {
	s.home.At(group, func(partition int32, err error) {
		if err != nil {
			done(nil, err)
			return
		}
		s.rt.Submit(partition, in, done)
	})
}

// gather runs n parts and calls all when the last is done.
func gather(n int, part func(i int, done func()), all func()) {
	if n == 0 {
		all()
		return
	}
	var mu sync.Mutex
	left := n
	for i := range n {
		part(i, func() {
			mu.Lock()
			left--
			last := left == 0
			mu.Unlock()
			if last {
				all()
			}
		})
	}
}

// TopicDeleted removes the offsets of a deleted topic from all groups. The caller has a committed
// delete that names the id. When OffsetsTopic itself is deleted all groups are gone with it.
func (s *Service) TopicDeleted(name string, id kafkaproto.TopicID) {
	if name == OffsetsTopic {
		for _, p := range s.rt.Shards() {
			s.rt.Unload(p, kafkaproto.Faultf(kerr.NotCoordinator, "%s was deleted", OffsetsTopic))
		}
		return
	}
	s.dropOffsets(&dropOffsetsInput{
		topic: name,
		gone: func(_ string, committed kafkaproto.TopicID) bool {
			return committed == id || committed.IsZero()
		},
	})
}

// Ledger returns what the users are charged on this coordinator.
func (s *Service) Ledger() *usage.Ledger { return &s.ledger }
