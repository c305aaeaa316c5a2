package queues

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

type groupOutput struct {
	Name, Type string
	Lag        int64
	Members    []struct{ Partitions int }
}

// joinAs adds a member that consumes nothing to the group named after its type, and returns how it leaves.
func (o operator) joinAs(kind, topic string) (leave func()) {
	if kind == "streams" {
		return o.joinStreams(topic)
	}
	opts := map[string][]kgo.Opt{
		"classic":  {kgo.ConsumerGroup(kind)},
		"consumer": {kgo.ConsumerGroup(kind), kgo.ServerSideBalancer()},
		"share":    {kgo.ShareGroup(kind), kgo.ShareMaxRecordsStrict()},
	}[kind]
	return o.Connect(append(opts, kgo.ConsumeTopics(topic), kgo.FetchMaxWait(100*time.Millisecond))...).Close
}

func (o operator) joinStreams(topic string) (leave func()) {
	cl := o.Connect()
	send := func(req *kmsg.StreamsGroupHeartbeatRequest) {
		req.Group, req.MemberID = "streams", "member"
		o.Poll("a streams heartbeat", func() bool {
			coordinator := kadm.NewClient(cl).FindGroupCoordinators(o.Context(), req.Group)[req.Group]
			resp, err := req.RequestWith(o.Context(), cl.Broker(int(coordinator.NodeID)))
			return err == nil && resp.ErrorCode == 0
		})
	}
	join := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	join.RebalanceTimeoutMillis, join.ProcessID = 60_000, new("process")
	join.ActiveTasks, join.StandbyTasks, join.WarmupTasks = []kmsg.TaskIDs{}, []kmsg.TaskIDs{}, []kmsg.TaskIDs{}
	join.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{
		Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{{SubtopologyID: "0", SourceTopics: []string{topic}}},
	}
	send(join)
	return func() {
		req := kmsg.NewPtrStreamsGroupHeartbeatRequest()
		req.MemberEpoch = -1
		send(req)
	}
}

// TestGroupCommands takes a group of each type through list, describe, seek, acked retention and delete.
func TestGroupCommands(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newOperator(t, 3)
		o.fails("group describe nobody", 3, "does not exist")
		for _, kind := range []string{"classic", "consumer", "share", "streams"} {
			o.step(kind, func(o operator) {
				o.Sluice("topic create " + kind)
				o.Sluice("produce "+kind, jobNames(0, 10)...)
				leave := o.joinAs(kind, kind)
				o.Poll("the group", func() bool { return o.Sluice("group list -o name --type "+kind) == kind+"\n" })
				o.Poll("the assignment", func() bool {
					g := site.JSON[groupOutput](o.Site, "group describe "+kind)
					return g.Type == kind && len(g.Members) == 1 && g.Members[0].Partitions == 1
				})
				o.fails("group seek --to end "+kind, 4, "1 active member")
				o.fails("group delete --yes "+kind, 4, "1 active member")
				o.fails("topic delete "+kind, 2, "1 active group")
				leave()
				o.Sluice("group seek --to 6 --topic " + kind + " " + kind)
				o.Sluice("group seek --by -2 " + kind)
				o.prints("group offsets -o name "+kind, kind+"/0/4")
				if got := site.JSON[[]groupOutput](o.Site, "group list"); len(got) != 1 || got[0].Type != kind || got[0].Lag != 6 {
					o.Errorf("group list: %+v, want a lag of 6", got)
				}
				o.Sluice("topic alter " + kind + ackedBy + kind)
				o.awaitStart(kind, 4)
				if kind == "share" { // A share group for which the topic of its name keeps records is a queue.
					o.fails("group delete-offsets --yes --topic share share", 4, "queue share has up to 6 unfinished records")
					o.Sluice("topic alter share --yes --unset retention.policy --unset retention.acked.groups")
				}
				o.Sluice("group delete-offsets --yes --topic " + kind + " " + kind)
				o.prints("group offsets -o name " + kind)
				o.Sluice("group delete --yes " + kind)
				o.fails("group describe "+kind, 3, "does not exist")
			})
		}
		o.step("consume --share", func(o operator) {
			o.Sluice("topic create jobs")
			o.Sluice("produce jobs", "a")
			o.prints("consume jobs --share -g late -e")
			o.Sluice("group seek workers --share --to start --topic jobs")
			o.fails("consume jobs -g workers", 4, "add --share")
			o.prints("consume jobs --share -g workers -n 1 --ack release", "a")
			unwritable := o.Command("consume jobs --share -g workers -n 1")
			readOnly, err := os.Open(os.DevNull)
			o.Must(err)
			unwritable.Stdout = readOnly
			if unwritable.Run() == nil {
				o.Error("consume succeeded although it could not print")
			}
			o.Must(readOnly.Close())
			if got := o.Sluice("consume jobs --share -g workers -e -J"); !strings.Contains(got, `"delivery_count":3`) {
				o.Errorf("after a release and a failed print: %s", got)
			}
			o.prints("consume jobs --share -g workers -e")
		})
	})
}

// TestGroupCommandAfterCoordinatorCrash kills the coordinator between two requests of one command.
func TestGroupCommandAfterCoordinatorCrash(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newOperator(t, 3, "offsets.topic.num.partitions=1")
		o.Sluice("topic create jobs")
		o.Sluice("config set group workers share.auto.offset.reset=earliest share.delay.header=at")
		o.Sluice("produce jobs -H at=2100-01-01T00:00:00Z", "delayed")
		o.Sluice("produce jobs", "due")
		command := o.Command("consume jobs --share -g workers -e") // polls the coordinator while the first job waits
		var stderr strings.Builder
		command.Stderr = &stderr
		o.Must(command.Start())
		o.Poll("the due job to be accepted", func() bool {
			groups := site.JSON[[]groupOutput](o.Site, "group list")
			return len(groups) == 1 && groups[0].Lag == 1
		})
		o.killLeader("__consumer_offsets")
		o.Sluice("config set group workers --unset share.delay.header")
		if err := command.Wait(); err != nil {
			t.Fatalf("%v: %s", err, &stderr)
		}
		o.prints("group offsets workers -o name", "jobs/0/2")
	})
}
