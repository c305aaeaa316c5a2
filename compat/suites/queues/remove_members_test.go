package queues

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

const halfHourMs = 1_800_000

// newPatientOperator returns three brokers with the topic t, on which a session of any type lasts half an hour.
func newPatientOperator(t *testing.T, overrides ...string) operator {
	for _, kind := range []string{"consumer", "share", "streams"} {
		overrides = append(overrides,
			fmt.Sprintf("group.%s.max.session.timeout.ms=%d", kind, halfHourMs), fmt.Sprintf("group.%s.session.timeout.ms=%d", kind, halfHourMs))
	}
	o := newOperator(t, 3, append(overrides, "offsets.topic.num.partitions=1", "group.consumer.assignment.interval.ms=0")...)
	o.Sluice("topic create t -p 2")
	return o
}

// coordinator returns the broker that coordinates all groups, for a client of its own.
func (o operator) coordinator(clientID string) kmsg.Requestor {
	cl := o.Connect(kgo.ClientID(clientID))
	var id int32
	o.Eventually(func() error {
		found := kadm.NewClient(cl).FindGroupCoordinators(o.Context(), "g")["g"]
		if id = found.NodeID; found.Err != nil {
			return found.Err
		}
		resp, err := (&kmsg.OffsetFetchRequest{Group: "g"}).RequestWith(o.Context(), cl)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	})
	return cl.Broker(int(id))
}

func classicJoin(group, protocolType string) *kmsg.JoinGroupRequest {
	subscription := kmsg.ConsumerMemberMetadata{Topics: []string{"t"}}
	return &kmsg.JoinGroupRequest{
		Group: group, SessionTimeoutMillis: halfHourMs, RebalanceTimeoutMillis: halfHourMs, ProtocolType: protocolType,
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "cooperative-sticky", Metadata: subscription.AppendTo(nil)}},
	}
}

// crashClassic leaves a static member with both partitions behind, which has sent two heartbeats.
func (o operator) crashClassic(broker kmsg.Requestor, group, protocolType string) {
	join := classicJoin(group, protocolType)
	join.InstanceID = new("pod-0")
	joined, err := join.RequestWith(o.Context(), broker)
	o.Must(err)

	assigned := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: "t", Partitions: []int32{0, 1}}}}
	_, err = (&kmsg.SyncGroupRequest{
		Group: group, MemberID: joined.MemberID, Generation: joined.Generation, ProtocolType: joined.ProtocolType, Protocol: joined.Protocol,
		GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{{MemberID: joined.MemberID, MemberAssignment: assigned.AppendTo(nil)}},
	}).RequestWith(o.Context(), broker)
	o.Must(err)

	for range 2 {
		time.Sleep(time.Second)
		resp, err := (&kmsg.HeartbeatRequest{Group: group, MemberID: joined.MemberID, Generation: joined.Generation}).RequestWith(o.Context(), broker)
		o.Must(err)
		o.Must(kerr.ErrorForCode(resp.ErrorCode))
	}
}

// joinOnce sends the first heartbeat of a member, and no other. A share group ignores the instance.
func (o operator) joinOnce(broker kmsg.Requestor, kind, member, instance string) error {
	var code int16
	var message *string
	switch kind {
	case "consumer":
		resp, err := (&kmsg.ConsumerGroupHeartbeatRequest{
			Group: kind, MemberID: member, InstanceID: &instance, RebalanceTimeoutMillis: halfHourMs,
			SubscribedTopicNames: []string{"t"}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
		}).RequestWith(o.Context(), broker)
		o.Must(err)
		code, message = resp.ErrorCode, resp.ErrorMessage
	case "share":
		resp, err := (&kmsg.ShareGroupHeartbeatRequest{GroupID: kind, MemberID: member, SubscribedTopicNames: []string{"t"}}).RequestWith(o.Context(), broker)
		o.Must(err)
		code, message = resp.ErrorCode, resp.ErrorMessage
	default:
		resp, err := (&kmsg.StreamsGroupHeartbeatRequest{
			Group: kind, MemberID: member, InstanceID: &instance, RebalanceTimeoutMillis: halfHourMs, ProcessID: &member,
			ActiveTasks: []kmsg.TaskIDs{}, StandbyTasks: []kmsg.TaskIDs{}, WarmupTasks: []kmsg.TaskIDs{},
			Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{
				Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{{SubtopologyID: "0", SourceTopics: []string{"t"}}},
			},
		}).RequestWith(o.Context(), broker)
		o.Must(err)
		code, message = resp.ErrorCode, resp.ErrorMessage
	}
	if code == 0 {
		return nil
	}
	return fmt.Errorf("%w: %s", kerr.ErrorForCode(code), *message)
}

// crashIn leaves a dead member in the group that is named after its kind.
func (o operator) crashIn(broker kmsg.Requestor, kind string) {
	switch kind {
	case "classic":
		o.crashClassic(broker, kind, "consumer")
	case "connect":
		o.crashClassic(broker, kind, "connect")
	default:
		o.Must(o.joinOnce(broker, kind, "dead", "pod-0"))
	}
}

// reader is a member that reads t, and commits as its client does by default.
type reader struct {
	mu   sync.Mutex
	seen map[string]int
}

func (o operator) read(opts ...kgo.Opt) (r *reader, stop func()) {
	r = &reader{seen: make(map[string]int)}
	cl := o.Connect(append(opts, kgo.ConsumeTopics("t"))...)
	ctx, cancel := context.WithCancel(o.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for ctx.Err() == nil {
			cl.PollFetches(ctx).EachRecord(func(record *kgo.Record) {
				r.mu.Lock()
				defer r.mu.Unlock()
				r.seen[string(record.Value)]++
			})
		}
	})
	return r, func() {
		cancel()
		running.Wait()
		cl.Close()
	}
}

func (r *reader) times(value string) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.seen[value]
}

var groupKinds = []string{"classic", "connect", "consumer", "share", "streams"}

func TestSilentMembersAreRemovedFromEveryKindOfGroup(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newPatientOperator(t)
		broker := o.coordinator("app")
		for _, kind := range groupKinds {
			o.crashIn(broker, kind)
			o.Expect(0, "no member is silent", "group remove-members --silent "+kind)
		}
		time.Sleep(5 * time.Minute)

		for _, kind := range groupKinds {
			o.Expect(0, `cause: Stopped\. Member app@\S+ has sent no heartbeat for 5m\S*, and is removed after 30m\. `+
				`The group waits up to 2[45]m\S* more\..* run sluice group remove-members `+kind+` --silent\.`, "group describe "+kind)
			o.fails("group delete --yes "+kind, 4, "sluice group remove-members --silent "+kind)
			o.fails("group seek --to end "+kind, 4, "it has 1 silent member")
			o.Expect(0, `app@\S+ +\d +silent for 5m.*\nnothing was changed`, "group remove-members --silent --dry-run "+kind)
			o.Expect(0, "removed 1 member from group "+kind, "group remove-members --silent "+kind)
			o.Expect(0, `(?s)Empty, 0 members.*an administrator removed the member`, "group describe "+kind)
		}

		o.killLeader("__consumer_offsets")
		for _, kind := range groupKinds {
			o.Await("Empty, 0 members", "group describe "+kind)
		}
	})
}

func TestCrashedStaticMemberIsRemovedByItsInstance(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newPatientOperator(t)
		broker := o.coordinator("app")
		for _, kind := range []string{"consumer", "streams"} {
			o.crashIn(broker, kind)
			time.Sleep(10 * time.Second)

			const want = "Its last heartbeat was 10 s ago, and without another it is removed in 1790 s. " +
				"If it has crashed, run sluice group remove-members GROUP --instance ID."
			if err := o.joinOnce(broker, kind, "successor", "pod-0"); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: the successor gets %v", kind, err)
			}
			o.Expect(0, "member: dead at .*, instance pod-0", "group describe -o wide "+kind)

			o.fails("group remove-members --instance pod-0 --instance pod-1 "+kind, 3, `no member with the instance id "pod-1"`)
			o.fails("group remove-members --member pod-0 "+kind, 3, `no member with the member id "pod-0"`)
			o.prints("group remove-members --instance pod-0 -o name "+kind, "dead")
			o.Must(o.joinOnce(broker, kind, "successor", "pod-0"))
		}
		o.Expect(0, "sluice group remove-members GROUP --instance ID; otherwise", "cluster clients")
		o.fails("group remove-members consumer", 2, "specify the members")
		o.fails("group remove-members nobody --silent", 3, "does not exist")
	})
}

// A new coordinator does not know the heartbeat interval of a classic member that has died before the failover.
func TestDeadMemberIsNamedAndRemovedThroughFailovers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newPatientOperator(t)
		o.crashIn(o.coordinator("app"), "classic")
		o.Sluice("produce t", "waiting")
		o.killLeader("__consumer_offsets")
		o.Start()
		o.Healthy()

		successor, stop := o.read(kgo.ConsumerGroup("classic"), kgo.RebalanceTimeout(time.Hour))
		defer stop()
		time.Sleep(45 * time.Second)
		o.Expect(0, `cause: Stopped\. Member app@.* remove-members classic --silent`, "group describe classic")
		o.Expect(0, `classic +PreparingRebalance +consumer +classic +\d +1 +Stopped\n`, "group list -o wide")

		o.killLeader("__consumer_offsets")
		o.Expect(0, "removed 1 member", "group remove-members classic --instance pod-0")
		o.Poll("the successor to read", func() bool { return successor.times("waiting") == 1 })
	})
}

func TestUnusedMemberIDIsNamedAndRemoved(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newPatientOperator(t)
		first, stop := o.read(kgo.ConsumerGroup("g"))
		defer stop()
		o.Await("Stable, 1 member", "group describe g")

		resp, err := classicJoin("g", "consumer").RequestWith(o.Context(), o.coordinator("restless"))
		if o.Must(err); resp.ErrorCode != kerr.MemberIDRequired.Code {
			t.Fatalf("the first join gets error %d", resp.ErrorCode)
		}
		second, stop := o.read(kgo.ConsumerGroup("g"))
		defer stop()
		time.Sleep(20 * time.Second)

		// The rebalance timeout of the members is a minute.
		o.Expect(0, `cause: Rebalancing\. Client restless@\S+ was given a member id 2\ds ago and has not joined with it\. `+
			`The group waits up to [34]\ds more\. To end the wait, run sluice group remove-members g --silent\.`, "group describe g")
		o.prints("group remove-members g --silent -o name", resp.MemberID)
		time.Sleep(5 * time.Second)
		o.Expect(0, "Stable, 2 members", "group describe g")

		o.Sluice("produce t", "next")
		o.Poll("a member to read", func() bool { return first.times("next")+second.times("next") == 1 })
	})
}

func TestLiveMemberThatIsRemovedJoinsAgainAndLosesNothing(t *testing.T) {
	for name, opts := range map[string][]kgo.Opt{
		"classic":         {kgo.ConsumerGroup("g")},
		"static classic":  {kgo.ConsumerGroup("g"), kgo.InstanceID("pod-0")},
		"consumer":        {kgo.ConsumerGroup("g"), kgo.ServerSideBalancer()},
		"static consumer": {kgo.ConsumerGroup("g"), kgo.ServerSideBalancer(), kgo.InstanceID("pod-0")},
		"share":           {kgo.ShareGroup("g")},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				o := newPatientOperator(t)
				o.Sluice("config set group g share.auto.offset.reset=earliest")
				o.Sluice("produce t", "before")
				member, stop := o.read(opts...)
				defer stop()
				time.Sleep(time.Minute)
				o.Expect(0, "no member is silent", "group remove-members g --silent")

				offsets := o.Sluice("group offsets g -o name")
				described := site.JSON[struct{ Members []struct{ ID string } }](o.Site, "group describe g")
				o.Expect(0, "not silent\nremoved 1 member", "group remove-members g --member="+described.Members[0].ID)
				if now := o.Sluice("group offsets g -o name"); now != offsets || !strings.Contains(now, "/1\n") {
					t.Errorf("the offsets were %q, and are %q", offsets, now)
				}

				o.Sluice("produce t", "after")
				o.Await("Stable, 1 member, lag 0", "group describe g")
				if member.times("before") != 1 || member.times("after") == 0 {
					t.Errorf("the member has read the committed record %d times, and the next %d times", member.times("before"), member.times("after"))
				}
			})
		})
	}
}

func TestRemovingMembersNeedsRead(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		secret := filepath.Join(t.TempDir(), "secret")
		site.Must(t, os.WriteFile(secret, []byte("the secret of the peers"), 0o600))
		o := newPatientOperator(t, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
			"allow.everyone.if.no.acl.found=true", "sluice.peer.secret.file="+secret)
		broker := o.coordinator("app")
		for _, kind := range groupKinds {
			o.crashIn(broker, kind)
			o.Sluice("acl create --principal ANONYMOUS --operation describe --group " + kind)
		}
		o.Sluice("acl create --principal ANONYMOUS --operation alter --cluster")
		time.Sleep(time.Minute)

		for _, kind := range groupKinds {
			o.fails("group remove-members --silent "+kind, 5, fmt.Sprintf("the Read permission on group %q is missing", kind))
			o.Sluice("acl create --principal ANONYMOUS --operation read --group " + kind)
			time.Sleep(time.Second)
			o.Expect(0, "removed 1 member", "group remove-members --silent "+kind)
		}
	})
}

func TestMoreSilentMembersThanOneReportHolds(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newPatientOperator(t)
		broker := o.coordinator("app")
		for i := range 250 {
			o.Must(o.joinOnce(broker, "consumer", fmt.Sprint("member-", i), fmt.Sprint("pod-", i)))
		}
		time.Sleep(time.Minute)
		o.Must(o.joinOnce(broker, "consumer", "alive", "pod"))

		o.Expect(0, "more members may be silent", "group remove-members consumer --silent --dry-run")
		o.Expect(0, "removed 250 members", "group remove-members consumer --silent")
		o.Expect(0, `(?s)1 member,.*member: alive `, "group describe consumer -o wide")
	})
}

func TestSlowMemberIsNamed(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newOperator(t, 3)
		o.Sluice("topic create t -p 4")
		_, stop := o.read(kgo.ConsumerGroup("g"), kgo.ClientID("quick"))
		defer stop()
		slow := o.Connect(kgo.ConsumerGroup("g"), kgo.ClientID("slow"), kgo.ConsumeTopics("t"),
			kgo.FetchMaxPartitionBytes(1)) // Its partitions take turns, so none stands still.
		time.Sleep(15 * time.Second)

		producer := o.Connect(kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
		for range 120 {
			for range 40 {
				producer.Produce(o.Context(), &kgo.Record{Topic: "t"}, nil)
			}
			time.Sleep(time.Second)
			slow.PollRecords(o.Context(), 4)
		}
		o.Expect(0, `cause: Slow\. .* Member slow@\S+ has \d+ % of the lag\.`, "group describe g")
		o.Expect(0, `CAUSE\ng +Stable +consumer +classic +\d +\d+ +Slow\n`, "group list -o wide")
	})
}
