package streams

import (
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/group/internal/shard"
	"github.com/sluicelog/sluice/kafkaproto"
)

type fakeTopics struct {
	partitions map[string]int32
	version    int64
}

func (f *fakeTopics) Topic(name string) (kafkaproto.TopicID, int32, bool) {
	return kafkaproto.TopicID{}, f.partitions[name], f.partitions[name] > 0
}
func (*fakeTopics) TopicName(kafkaproto.TopicID) (string, bool) { return "", false }
func (f *fakeTopics) Names() iter.Seq[string] {
	return slices.Values(slices.Sorted(maps.Keys(f.partitions)))
}
func (f *fakeTopics) Version() int64 { return f.version }

func (f *fakeTopics) set(name string, partitions int32) {
	f.partitions[name] = partitions
	f.version++
}

type failer interface {
	Helper()
	Fatalf(format string, args ...any)
}

// harness runs a Protocol with one group, "g", and keeps its log.
type harness struct {
	t        failer
	p        *Protocol
	topics   fakeTopics
	settings config.StreamsSettings
	log      coord.Effects[any]
}

const (
	sessionMs   = 45_000
	rebalanceMs = 30_000
)

func newHarness(t failer) *harness {
	h := &harness{t: t, topics: fakeTopics{partitions: map[string]int32{"in": 2, "shuffle": 3, "store": 3}}}
	h.settings.SessionTimeout, h.settings.MaxSize = sessionMs*time.Millisecond, 1000
	h.p = h.replay(coord.Now{Wall: 1_700_000_000_000}, nil)
	return h
}

func (h *harness) group() *group { return h.p.groups["g"] }

func (h *harness) replay(now coord.Now, entries []coord.Entry) *Protocol {
	var p *Protocol
	p = New(&shard.Env{
		Now: now, Out: &h.log, Topics: func() shard.Topics { return &h.topics },
		Find: func(id string) shard.Group { return p.Group(id) }, RecordLimit: func() int { return 10_000 },
	}, func(string) *config.StreamsSettings { return &h.settings })
	for _, e := range entries {
		key, err := shard.DecodeKey(e.Record.Key)
		if err == nil {
			err = p.Apply(key, e.Record.Value)
		}
		if err != nil {
			h.t.Fatalf("replay: %v", err)
		}
	}
	p.Loaded()
	return p
}

// failover loads a new coordinator from the first n records.
func (h *harness) failover(n int) {
	h.log.Entries = h.log.Entries[:n]
	now := h.p.env.Now
	now.Wall += 1000
	h.p = h.replay(now, h.log.Entries)
}

func (h *harness) wait(ms int64) {
	env := h.p.env
	env.Now.Steady += ms
	env.Now.Wall += ms
	for t := env.Timers.Due(env.Now.Steady); t != nil; t = env.Timers.Due(env.Now.Steady) {
		t.Fire(env)
	}
}

// send runs a heartbeat and creates the missing topics, as the API handler does.
func (h *harness) send(req *request) (*kmsg.StreamsGroupHeartbeatResponse, error) {
	if err := CheckHeartbeat(req); err != nil {
		return nil, err
	}
	before := len(h.log.Entries)
	result, err := h.p.Heartbeat(req, shard.Client{ID: "client", Host: "/127.0.0.1"})
	if err != nil && len(h.log.Entries) != before {
		h.t.Fatalf("a heartbeat wrote records and failed with %v", err)
	}
	for _, topic := range result.Missing {
		h.topics.set(topic.Topic, topic.NumPartitions)
	}
	return result.Response, err
}

// countingTopology has a stateless task for each partition of "in", and three stateful tasks.
func countingTopology() []subtopology {
	return []subtopology{
		{SubtopologyID: "0", SourceTopics: []string{"in"}, RepartitionSinkTopics: []string{"shuffle"}},
		{
			SubtopologyID: "1", RepartitionSourceTopics: []kmsg.TopicInfo{{Topic: "shuffle", NumPartitions: 3}},
			StateChangelogTopics: []kmsg.TopicInfo{{Topic: "store", Configs: []kmsg.TopicInfoConfig{{Key: "cleanup.policy", Value: "compact"}}}},
			CopartitionGroups:    []copartitionGroup{{RepartitionSourceTopics: []int16{0}}},
		},
	}
}

// thread is a stream thread. It knows only what the responses say.
type thread struct {
	id, process          string
	instance             *string
	epoch, endpointEpoch int32
	running              taskSet
	endpoints            []endpointPartitions
}

func (c *thread) request() *request {
	req := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	req.Version, req.Group, req.MemberID, req.InstanceID = 1, "g", c.id, c.instance
	req.MemberEpoch, req.EndpointInformationEpoch, req.RebalanceTimeoutMillis = c.epoch, c.endpointEpoch, rebalanceMs
	lists := c.running.lists()
	req.ActiveTasks, req.StandbyTasks, req.WarmupTasks = lists[active], lists[standby], lists[warmup]
	if c.epoch == joinEpoch {
		req.ProcessID, req.UserEndpoint = &c.process, &kmsg.StreamsGroupHeartbeatRequestUserEndpoint{Host: c.process, Port: 40_000}
		req.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: countingTopology()}
	}
	return req
}

func (c *thread) receive(resp *kmsg.StreamsGroupHeartbeatResponse) {
	c.epoch, c.endpointEpoch = resp.MemberEpoch, resp.EndpointInformationEpoch
	if lists := (taskLists{resp.ActiveTasks, resp.StandbyTasks, resp.WarmupTasks}); lists.reported() {
		c.running = taskSet{}
		lists.contains(func(t task, r role) bool {
			c.running[t] = grant{role: r}
			return false
		})
	}
	if resp.PartitionsByUserEndpoint != nil {
		c.endpoints = resp.PartitionsByUserEndpoint
	}
}

func (c *thread) reset() { c.epoch, c.running = joinEpoch, nil }

func (h *harness) heartbeat(c *thread) *kmsg.StreamsGroupHeartbeatResponse {
	h.t.Helper()
	resp, err := h.send(c.request())
	if err != nil {
		h.t.Fatalf("heartbeat of %s: %v", c.id, err)
	}
	c.receive(resp)
	return resp
}
