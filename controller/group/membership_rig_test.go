package group

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/group/internal/assign"
	"github.com/sluicelog/sluice/controller/group/internal/classic"
	"github.com/sluicelog/sluice/controller/group/internal/consumer"
	"github.com/sluicelog/sluice/controller/group/internal/shard"
	"github.com/sluicelog/sluice/controller/group/internal/wire"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// shardRig drives one machine against real metadata and keeps its log.
type shardRig struct {
	*testing.T
	options Options
	env     meta.Env
	image   *meta.Image
	machine *Machine
	now     coord.Now
	log     []coord.Record
	ticket  coord.Ticket
	replies map[coord.Ticket]any
	// prepare, if set, changes each new machine before its replay. later has the steps that follow the current one.
	prepare func(*Machine)
	later   []func()
}

func newShardRig(t *testing.T, level feature.Level, settings map[string]string) *shardRig {
	static := defaultSettings().Static().With("test", settings)
	r := &shardRig{T: t, image: meta.Empty(), now: coord.Now{Wall: 1e6, Steady: 1e6}}
	r.env = meta.Env{Static: static, Node: 1, Random: rand.NewChaCha8([32]byte{}), BootstrapLevel: level}
	r.options = Options{Image: func() *meta.Image { return r.image }, Settings: config.NewResolver(static)}
	r.execute(meta.InitCluster{ClusterID: "AAAAAAAAAAAAAAAAAAAAAQ"})
	register := meta.RegisterBroker{ID: 1, Directory: "d"}
	for _, f := range meta.SupportedFeatures() {
		register.Features = append(register.Features, meta.FeatureRange{Name: f.Name, Min: f.Min, Max: f.Max})
	}
	r.execute(register)
	r.createTopic("t", 4)
	r.reload()
	return r
}

func (r *shardRig) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func (r *shardRig) execute(c meta.Command) {
	r.env.NowMs = r.now.Wall
	records, _, err := r.image.Execute(c, r.env)
	r.must(err)
	r.image, err = r.image.Apply(records...)
	r.must(err)
}

func (r *shardRig) createTopic(name string, partitions int32) {
	r.execute(meta.CreateTopics{Topics: []meta.NewTopic{{Name: name, Partitions: partitions, Replication: 1}}})
}

// reload replaces the machine with one that has replayed the log. Undelivered replies are lost.
func (r *shardRig) reload() {
	r.machine, r.replies = newMachine(DefaultConfig(), clusterOf(&r.options)), map[coord.Ticket]any{}
	r.later = nil
	if r.prepare != nil {
		r.prepare(r.machine)
	}
	for i := range r.log {
		r.must(r.machine.Apply(&r.log[i]))
	}
	r.machine.Loaded(r.now)
	r.runLater()
}

func (r *shardRig) runLater() {
	for len(r.later) > 0 {
		var e coord.Effects[any]
		step := r.later[0]
		r.later = r.later[1:]
		r.machine.Step(r.now, 0, stepInput(func(*Machine, coord.Ticket) { step() }), &e)
		r.collect(&e)
	}
}

// compact removes tombstones and superseded records from the first n records.
func (r *shardRig) compact(n int) {
	last := map[string]int{}
	for i, record := range r.log[:n] {
		last[string(record.Key)] = i
	}
	var kept []coord.Record
	for i, record := range r.log {
		if i >= n || last[string(record.Key)] == i && record.Value != nil {
			kept = append(kept, record)
		}
	}
	r.log = kept
}

func (r *shardRig) collect(e *coord.Effects[any]) {
	for _, entry := range e.Entries {
		r.log = append(r.log, entry.Record)
	}
	for _, reply := range e.Replies {
		r.replies[reply.To] = reply.Out
	}
}

func (r *shardRig) submit(in input) coord.Ticket {
	var e coord.Effects[any]
	r.ticket++
	r.machine.Step(r.now, r.ticket, in, &e)
	r.collect(&e)
	r.runLater()
	return r.ticket
}

func (r *shardRig) advance(ms int64) {
	var e coord.Effects[any]
	r.now.Wall, r.now.Steady = r.now.Wall+ms, r.now.Steady+ms
	r.machine.Tick(r.now, &e)
	r.collect(&e)
	r.runLater()
}

// replying returns a step that replies with the result of a call, or with its error.
func replying[T any](call func(*Machine) (T, error)) stepInput {
	return func(m *Machine, to coord.Ticket) {
		if out, err := call(m); err != nil {
			m.env.Out.Reply(to, err)
		} else {
			m.env.Out.Reply(to, out)
		}
	}
}

// testMember is a client of group "g". A classic one revokes all partitions before it rejoins.
type testMember struct {
	protocol     shard.Type
	id, instance string
	regex        string // replaces topics in the consumer protocol
	topics       []string
	mayDescribe  func(string) bool
	session      int32 // of a classic member, if not 45 s
	epoch        int32
	owned        assign.Set
	waiting      coord.Ticket
	synced       bool
	sync         *classic.SyncRequest
	err          error
}

func (c *testMember) request(r *shardRig) stepInput {
	switch {
	case c.protocol == shard.Share:
		req := &kmsg.ShareGroupHeartbeatRequest{GroupID: "g", MemberID: c.id, MemberEpoch: c.epoch, SubscribedTopicNames: c.topics}
		return replying(func(m *Machine) (*kmsg.ShareGroupHeartbeatResponse, error) {
			return m.share.Heartbeat(shard.Client{}, req)
		})
	case c.protocol == shard.Consumer:
		req := &kmsg.ConsumerGroupHeartbeatRequest{
			Group: "g", MemberID: c.id, MemberEpoch: c.epoch, InstanceID: wire.Nullable(c.instance), RebalanceTimeoutMillis: 60_000,
			SubscribedTopicRegex: &c.regex, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
		}
		if c.regex == "" {
			req.SubscribedTopicNames = c.topics
		}
		for _, t := range c.owned.ByTopic() {
			req.Topics = append(req.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: t.ID, Partitions: t.Indexes})
		}
		h := &consumer.Heartbeat{ConsumerGroupHeartbeatRequest: req, MayDescribe: c.mayDescribe}
		return replying(func(m *Machine) (*kmsg.ConsumerGroupHeartbeatResponse, error) { return m.consumer.Heartbeat(h) })
	case c.sync != nil:
		return syncStep(c.sync, nil)
	case c.synced:
		return heartbeatStep(&classic.HeartbeatRequest{Group: "g", Member: c.id, Instance: c.instance, Generation: c.epoch})
	}
	c.owned = nil
	return joinStep(&classic.JoinRequest{
		Version: 5, Group: "g", Member: c.id, Instance: c.instance, NewID: fmt.Sprint("classic-", r.ticket), Session: cmp.Or(c.session, 45_000),
		Timeout: 60_000, ProtType: "consumer", Offers: []classic.Offer{{Name: "range", Metadata: subscribe(c.topics...)}},
	})
}

// poll sends the member's next request unless one is in flight, and handles the response if there is one.
func (c *testMember) poll(r *shardRig) {
	if c.waiting == 0 {
		c.waiting = r.submit(c.request(r))
	}
	switch resp := r.replies[c.waiting].(type) {
	case nil:
		return
	case error:
		c.epoch, c.owned, c.err = 0, nil, resp
	case *kmsg.ShareGroupHeartbeatResponse:
		c.epoch, c.owned = resp.MemberEpoch, nil
		for _, t := range resp.Assignment.TopicPartitions {
			c.owned = assign.Append(c.owned, t.TopicID, t.Partitions...)
		}
	case *kmsg.ConsumerGroupHeartbeatResponse:
		c.epoch, c.owned = resp.MemberEpoch, nil
		for _, t := range resp.Assignment.Topics {
			c.owned = assign.Append(c.owned, t.TopicID, t.Partitions...)
		}
	case *kmsg.JoinGroupResponse:
		c.joined(r, resp)
	case *kmsg.SyncGroupResponse:
		var assigned kmsg.ConsumerMemberAssignment
		if c.sync, c.synced = nil, resp.ErrorCode == 0; len(resp.MemberAssignment) > 0 {
			r.must(assigned.ReadFrom(resp.MemberAssignment))
		}
		for _, t := range assigned.Topics {
			c.owned = c.owned.Union(assign.Append(nil, r.image.Topic(t.Topic).ID, t.Partitions...))
		}
	case int16:
		c.synced = resp == 0
	}
	c.waiting = 0
}

// joined prepares the SyncGroup. A leader assigns its own topics round-robin.
func (c *testMember) joined(r *shardRig, resp *kmsg.JoinGroupResponse) {
	c.id, c.epoch, c.err = resp.MemberID, resp.Generation, kerr.ErrorForCode(resp.ErrorCode)
	if errors.Is(c.err, kerr.UnknownMemberID) || errors.Is(c.err, kerr.FencedInstanceID) {
		c.id = ""
	}
	if c.err != nil {
		return
	}
	c.sync = &classic.SyncRequest{Group: "g", Member: c.id, Instance: c.instance, Generation: c.epoch, Assignments: map[string][]byte{}}
	for i, m := range resp.Members {
		var assigned kmsg.ConsumerMemberAssignment
		own := r.partitions(c.topics).Filter(func(p assign.Partition) bool { return int(p.Index)%len(resp.Members) == i })
		for _, t := range own.Named(imageTopics{img: r.image}) {
			assigned.Topics = append(assigned.Topics, kmsg.ConsumerMemberAssignmentTopic{Topic: t.Name, Partitions: t.Indexes})
		}
		c.sync.Assignments[m.MemberID] = assigned.AppendTo(nil)
	}
}

func (c *testMember) leave(r *shardRig) {
	if c.epoch = -1; c.instance != "" {
		c.epoch = -2
	}
	if c.protocol == shard.Classic {
		r.submit(leaveStep(&classic.LeaveRequest{Group: "g", Leavers: []classic.Leaver{{Member: c.id}}}))
		return
	}
	r.submit(c.request(r))
}

func (r *shardRig) partitions(topics []string) assign.Set {
	var all []assign.Partition
	for _, name := range topics {
		id, count, _ := imageTopics{img: r.image}.Topic(name)
		for i := range count {
			all = assign.Append(all, id, i)
		}
	}
	return assign.NewSet(all)
}

// owned returns the partitions of all members. Only members of a share group may overlap.
func (r *shardRig) owned(members []*testMember) (all assign.Set) {
	for _, c := range members {
		if c.protocol != shard.Share && slices.ContainsFunc(c.owned, all.Has) {
			r.Fatalf("%s member %s owns a partition of another member: %v", c.protocol, c.id, c.owned)
		}
		all = all.Union(c.owned)
	}
	return all
}

// pollFor lets the members poll every two seconds.
func (r *shardRig) pollFor(seconds int, members ...*testMember) {
	for range seconds / 2 {
		r.advance(2000)
		for _, c := range members {
			c.poll(r)
			r.owned(members)
		}
	}
}
