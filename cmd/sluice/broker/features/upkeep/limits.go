package upkeep

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/usage"
	"github.com/sluicelog/sluice/kafkaproto/capacity"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/memory"
	"github.com/sluicelog/sluice/log/producer"
)

const (
	sampleInterval = 10 * time.Second
	// metadataInterval is how long the uses of unchanged metadata are kept. Tokens expire and snapshots appear meanwhile.
	metadataInterval = 5 * time.Minute

	ratioMetric     = "sluice_limit_used_ratio"
	producersMetric = "kafka_server_replicamanager_produceridcount"
)

// Limits samples the limits that fill over time.
var Limits = host.Feature{
	Name: "the measurement of limits",
	Metrics: []host.Family{
		{Name: ratioMetric, Labels: []string{"limit"}, Help: "Used share of a limit, for its fullest user or partition."},
		{Name: producersMetric, Help: "Producer ids, summed over the replicas on this broker."},
	},
	Start: startSampler,
}

type sampler struct {
	host.Quiet
	env      *host.Env
	last     atomic.Pointer[sample]
	metadata metadataUses // only the loop uses it
}

// metadataUses is what was found in one version of the metadata.
type metadataUses struct {
	uses      []capacity.Use
	version   int64
	userBytes int64
	at        time.Duration // monotonic
}

func startSampler(env *host.Env) host.Part {
	if env.Scheduler != nil { // A simulation must not depend on the memory of its process.
		return nil
	}

	s := &sampler{env: env}
	s.last.Store(newSample(env.Controller.NodeID()))
	env.Tasks.Loop(func(ctx context.Context) time.Duration {
		s.last.Store(s.measure(ctx))
		return clock.UntilTick(env.Clock.Now(), sampleInterval)
	})(time.Second)
	return s
}

func (s *sampler) measure(ctx context.Context) *sample {
	env := s.env
	found := newSample(env.Controller.NodeID())
	var user *usage.User // stands for every limited user
	if env.Authorizer != nil {
		user = usage.NewUser("", env.Config.Layers().BrokerNumber("sluice.user.max.bytes"), nil)
	}

	s.measurePartitions(found)
	s.measureState(user, found)
	s.measureMetadata(user, found)
	env.Store.Capacity(found.add)
	env.Groups.Capacity(ctx, found.add)
	env.Shares.Capacity(ctx, user, found.add)
	env.Parts.Capacity(found.add)
	if env.Connections != nil {
		env.Connections(found.add)
	}
	return found
}

// measurePartitions leaves a partition's limit to its leader, which enforces it and knows the users.
func (s *sampler) measurePartitions(found *sample) {
	for _, p := range s.env.Engine.All() {
		use := p.Log().ProducerCapacity()
		found.producers += use.Used
		if !p.Leadership().Leading {
			continue
		}

		if use.Near() {
			use.Topic = partitionName(p.TP())
		}
		found.add(use)
	}
}

func (s *sampler) measureState(user *usage.User, found *sample) {
	users := capacity.Tally{}
	add := func(use capacity.Use) {
		users[use.User] += use.Used
		found.add(use)
	}
	producer.UserCapacity(user.Allowance, add)
	for _, ledger := range s.env.Ledgers {
		ledger.Capacity(user, add)
	}

	kinds := capacity.Tally(memory.States())
	largest, _ := kinds.Largest()
	whole := capacity.Use{Limit: capacity.StateMemory, Detail: "mostly " + largest}
	for _, bytes := range kinds {
		whole.Used += bytes
	}
	whole.Max = whole.Used + memory.StateRoom()
	if name, bytes := users.Largest(); bytes >= whole.Used/10 { // The state of followers has no known user.
		whole.User = name
	}
	found.add(whole)
}

func (s *sampler) measureMetadata(user *usage.User, found *sample) {
	env := s.env
	img := env.Controller.Image()
	next := metadataUses{version: img.Version(), userBytes: user.MetadataLimit(), at: env.Clock.Steady()}
	changed := next.version != s.metadata.version || next.userBytes != s.metadata.userBytes

	if changed || next.at-s.metadata.at >= metadataInterval {
		var schemaBytes int64
		if env.Authorizer != nil {
			schemaBytes = env.Config.Layers().BrokerNumber("sluice.schema.registry.user.max.bytes")
		}

		keep := func(use capacity.Use) { next.uses = append(next.uses, use) }
		img.Capacity(next.userBytes, schemaBytes, clock.Stamp(env.Clock), keep)
		env.Controller.Capacity(func(use capacity.Use) { keep(withLargestUser(use, next.uses, img)) })
		s.metadata = next
	}

	for _, use := range s.metadata.uses {
		found.add(use)
	}
}

// withLargestUser gives a snapshot that is near its limit the user who is charged for the most metadata. If that explains
// little, as without an authorizer, it names the largest topic: the other kinds of metadata have limits of their own.
func withLargestUser(snapshot capacity.Use, uses []capacity.Use, img *meta.Image) capacity.Use {
	if !snapshot.Near() {
		return snapshot
	}

	users := capacity.Tally{}
	for _, use := range uses {
		if slices.Contains([]capacity.Limit{capacity.UserTopics, capacity.UserSchemas, capacity.UserGroupSettings}, use.Limit) {
			users[use.User] += use.Used
		}
	}
	if user, bytes := users.Largest(); bytes >= snapshot.Used/10 {
		snapshot.User = user
		return snapshot
	}

	topics := capacity.Tally{}
	for t := range img.Topics() {
		topics[t.Name] = int64(len(t.Partitions))
	}
	snapshot.Topic, _ = topics.Largest()
	return snapshot
}

// Problems implements host.Part.
func (s *sampler) Problems() []health.Problem { return s.last.Load().problems }

// Collect implements host.Part.
func (s *sampler) Collect(sink host.Sink) {
	last := s.last.Load()
	sink(producersMetric, float64(last.producers))
	for limit := range limits {
		sink(ratioMetric, last.ratios[limit], string(limit))
	}
}
