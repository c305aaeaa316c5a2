package group

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/group/internal/classic"
	"github.com/sluicelog/sluice/controller/group/internal/shard"
	"github.com/sluicelog/sluice/controller/group/internal/wire"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

func memberOf(protocol shard.Type, id string) *testMember {
	return &testMember{protocol: protocol, id: id, topics: []string{"t"}}
}

func TestMigrationPolicy(t *testing.T) {
	for policy, want := range map[string][2]shard.Type{
		"bidirectional": {shard.Consumer, shard.Classic}, "upgrade": {shard.Consumer, shard.Consumer},
		"downgrade": {shard.Classic, shard.Classic}, "disabled": {shard.Classic, shard.Classic},
	} {
		r := newShardRig(t, feature.Level3, map[string]string{"group.consumer.migration.policy": policy})
		old, joiner := memberOf(shard.Classic, ""), memberOf(shard.Consumer, "a")
		r.pollFor(20, old)
		r.pollFor(20, old, joiner)
		mixed := r.machine.find("g").Summary().Type
		joiner.leave(r)
		r.reload() // the rebalance after a downgrade must survive a failover
		r.pollFor(20, old)
		if got := [2]shard.Type{mixed, r.machine.find("g").Summary().Type}; got != want || len(old.owned) != 4 {
			t.Errorf("%s: types %v, want %v; the classic member owns %v", policy, got, want, old.owned)
		}
	}
}

func TestRegexFollowsTopicsAndPermissions(t *testing.T) {
	r, denied := newShardRig(t, feature.Level3, nil), ""
	c := &testMember{protocol: shard.Consumer, id: "a", regex: `t\d?`, mayDescribe: func(topic string) bool { return topic != denied }}
	for _, step := range []struct{ create, deny, want string }{{"t10", "", "t"}, {"t1", "", "t t1"}, {"t2", "t", "t1 t2"}} {
		denied = step.deny
		r.createTopic(step.create, 1)
		if r.pollFor(6, c); !slices.Equal(c.owned, r.partitions(strings.Fields(step.want))) {
			t.Errorf("%+v: the member owns %v", step, c.owned.Named(imageTopics{img: r.image}))
		}
	}
}

func TestConsumerGroupOffsetExpiry(t *testing.T) {
	r, c := newShardRig(t, feature.Level3, nil), memberOf(shard.Consumer, "a")
	c.poll(r)
	r.submit(&commitInput{
		version: 9, group: "g", member: c.id, generation: c.epoch, retention: -1,
		partitions: []shard.CommitPartition{{Topic: "t"}, {Topic: "unsubscribed"}},
	})
	r.machine.cfg.OffsetRetentionMs = 1000
	r.pollFor(1200, c)
	c.leave(r)
	r.reload()
	r.advance(r.machine.cfg.OffsetRetentionMs - 1)
	if kept := r.machine.offsets.Keys("g", ""); len(kept) != 1 || kept[0].Topic != "t" {
		t.Fatalf("offsets just before the retention of the empty group ends: %v", kept)
	}
	r.advance(r.machine.cfg.RetentionCheckMs)
	if r.compact(len(r.log)); len(r.log) > 0 {
		t.Fatalf("records remain: %v", r.log)
	}
}

// service returns a service that uses the rig's metadata for the new protocols.
func (r *shardRig) service() *Service {
	s := newWorld().svc
	s.o.Image = r.options.Image
	r.Cleanup(s.Close)
	return s
}

func joinConsumerGroup(s *Service, change func(*kmsg.ConsumerGroupHeartbeatRequest)) (out *kmsg.ConsumerGroupHeartbeatResponse) {
	req := &kmsg.ConsumerGroupHeartbeatRequest{Group: "g", SubscribedTopicNames: []string{"t"}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{}}
	change(req)
	s.ConsumerHeartbeat(Client{}, req, nil, func(resp *kmsg.ConsumerGroupHeartbeatResponse) { out = resp })
	return out
}

func TestConsumerGroupsNeedTheirFeature(t *testing.T) {
	r := newShardRig(t, feature.Base, nil)
	s := r.service()
	expect := func(want, message string) {
		t.Helper()
		resp := joinConsumerGroup(s, func(*kmsg.ConsumerGroupHeartbeatRequest) {})
		if code(resp.ErrorCode) != want || !strings.Contains(text(resp.ErrorMessage), message) {
			t.Errorf("%s: %s", code(resp.ErrorCode), text(resp.ErrorMessage))
		}
	}
	expect("UNSUPPORTED_VERSION", "sluice cluster upgrade")
	r.execute(meta.UpdateFeatures{Updates: []meta.FeatureUpdate{{Name: feature.Name, Level: 3, Type: meta.FeatureUpgrade}}})
	expect("ok", "")
	r.execute(meta.UpdateFeatures{Updates: []meta.FeatureUpdate{{Name: meta.GroupVersion, Type: meta.FeatureUnsafeDowngrade}}})
	expect("UNSUPPORTED_VERSION", meta.GroupVersion)
	r.must(s.ShareEnabled())
}

func TestConsumerHeartbeatLimits(t *testing.T) {
	s := newShardRig(t, feature.Level3, nil).service()
	for _, c := range []struct {
		member, regex string
		topics        int
		want          string
	}{
		{member: strings.Repeat("m", wire.MaxString+1), want: "INVALID_REQUEST"},
		{topics: 5000, want: "INVALID_REQUEST"},
		{regex: strings.Repeat("a{1000}b", 100), want: "INVALID_REGULAR_EXPRESSION"},
		{regex: "a)|(b", want: "INVALID_REGULAR_EXPRESSION"},
		{topics: 3000, want: "ok"}, // the record is larger than a batch
	} {
		resp := joinConsumerGroup(s, func(req *kmsg.ConsumerGroupHeartbeatRequest) {
			req.MemberID, req.SubscribedTopicRegex = c.member, &c.regex
			for i := range c.topics {
				req.SubscribedTopicNames = append(req.SubscribedTopicNames, fmt.Sprintf("%0249d", i))
			}
		})
		if written := s.Counters().Records.Load(); code(resp.ErrorCode) != c.want || (written > 0) != (c.want == "ok") {
			t.Errorf("%s (%s) after %d records, want %s", code(resp.ErrorCode), text(resp.ErrorMessage), written, c.want)
		}
	}
}

func TestShareGroupOutlivesItsState(t *testing.T) {
	s := newShardRig(t, feature.Level3, nil).service()
	expect := func(create bool, want error) {
		t.Helper()
		got := errors.New("no response")
		s.ShareGroupStatus("g", create, func(_ bool, err error) { got = err })
		if !errors.Is(got, want) {
			t.Fatalf("status %v, want %v", got, want)
		}
	}
	var finish func(error)
	s.OnDeleteShareGroup(func(_ string, done func(error)) { finish = done })
	for _, c := range []struct{ result, status error }{{kerr.CoordinatorNotAvailable, nil}, {nil, kerr.GroupIDNotFound}} {
		expect(true, nil)
		got := errors.New("no response")
		s.deleteGroup("g", func(err error) { got = err })
		expect(true, kerr.CoordinatorLoadInProgress)
		if finish(c.result); !errors.Is(got, c.result) {
			t.Fatalf("deletion returned %v, want %v", got, c.result)
		}
		expect(false, c.status)
	}
}

// membershipGolden holds a hexadecimal key and value on each line. Kafka 4.4's GroupCoordinatorRecordSerde reads them.
const membershipGolden = "testdata/membership.golden"

func TestMembershipRecordFormats(t *testing.T) {
	var got strings.Builder
	for _, members := range [][]*testMember{
		{{protocol: shard.Consumer, id: "a", instance: "i", regex: "t.*"}, memberOf(shard.Classic, "")},
		{memberOf(shard.Share, "a")},
	} {
		r := newShardRig(t, feature.Level3, nil)
		r.pollFor(6, members...)
		for _, record := range r.log {
			fmt.Fprintf(&got, "%x %x\n", record.Key, record.Value)
			if CheckRecord(&record) == nil {
				t.Errorf("a client may produce key %x", record.Key)
			}
		}
	}
	if want, err := os.ReadFile(membershipGolden); err != nil || got.String() != string(want) {
		t.Errorf("the records differ from %s (%v):\n%s", membershipGolden, err, &got)
	}
}

// FuzzMembership uses its input as a record, and then as the subscription and assignment of a migrating member.
func FuzzMembership(f *testing.F) {
	golden, err := os.ReadFile(membershipGolden)
	if err != nil {
		f.Fatal(err)
	}
	for line := range strings.Lines(string(golden)) {
		var key, value []byte
		if _, err := fmt.Sscanf(line, "%x %x", &key, &value); err != nil {
			f.Fatal(err)
		}
		f.Add(key, value)
	}
	f.Add(subscribe("t"), new(kmsg.ConsumerMemberAssignment).AppendTo(nil))
	f.Fuzz(func(t *testing.T, first, second []byte) {
		migrating := &classic.GroupValue{
			ProtocolType: "consumer", Leader: "m",
			Members: []classic.MemberValue{{ID: "m", SessionTimeout: 9000, Subscription: first, Assignment: second}},
		}
		for _, record := range []coord.Record{{Key: first, Value: second}, {Key: appendGroupKey(nil, "g"), Value: classic.AppendValue(nil, migrating)}} {
			r := newShardRig(t, feature.Level3, nil)
			if r.machine.Apply(&record) == nil {
				r.log = append(r.log, record)
			}
			r.reload()
			r.pollFor(2, memberOf(shard.Consumer, "a"), memberOf(shard.Share, "a"))
			r.advance(1 << 32)
			r.reload()
		}
	})
}

func TestFailoverAtEveryRecordOfAJoin(t *testing.T) {
	for _, protocol := range []shard.Type{shard.Consumer, shard.Share} {
		for kept, written := 0, 0; kept <= written; kept++ {
			r, a, b := newShardRig(t, feature.Level3, nil), memberOf(protocol, "a"), memberOf(protocol, "b")
			r.pollFor(4, a)
			before := len(r.log)
			r.submit(b.request(r))
			written, r.log = len(r.log)-before, r.log[:before+kept]
			r.reload()
			if r.pollFor(10, a, b); len(a.owned) != 2 || len(b.owned) != 2 {
				t.Errorf("%s, %d of %d records: the members own %v and %v", protocol, kept, written, a.owned, b.owned)
			}
		}
	}
}

func TestOffsetsThatAckedRetentionAwaitsDoNotExpire(t *testing.T) {
	r, c := newShardRig(t, feature.Level3, nil), memberOf(shard.Consumer, "a")
	for topic, listed := range map[string]string{"listed": "other,g", "unlisted": "other"} {
		r.execute(meta.CreateTopics{Topics: []meta.NewTopic{{Name: topic, Partitions: 1, Replication: 1, Config: []meta.ConfigValue{
			{Name: "retention.policy", Value: new("acked")}, {Name: "retention.acked.groups", Value: &listed},
		}}}})
	}
	c.poll(r)
	r.submit(&commitInput{
		version: 9, group: "g", member: c.id, generation: c.epoch, retention: -1,
		partitions: []shard.CommitPartition{{Topic: "listed"}, {Topic: "unlisted"}},
	})
	c.leave(r)
	r.advance(r.machine.cfg.OffsetRetentionMs + r.machine.cfg.RetentionCheckMs)
	if kept := r.machine.offsets.Keys("g", ""); len(kept) != 1 || kept[0].Topic != "listed" {
		t.Fatalf("offsets after the retention time: %v", kept)
	}
}
