package operations

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

// spreadTopic has one partition on each broker, so a coordinator must ask the others. Each has 50 records.
func (s *rig) spreadTopic() {
	s.Sluice("topic create t -p 3 -r 1")
	for p := range 3 {
		s.Sluice(fmt.Sprintf("partition move t/%d --to %d --wait", p, p+1))
		s.Sluice(fmt.Sprint("produce t -p ", p), strings.Fields(strings.Repeat("old ", 50))...)
	}
}

func TestLagWithoutACommit(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := emptySite(t, 3, noBalancer, "offsets.topic.num.partitions=1")
		s.spreadTopic()
		consumer := s.Connect(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()), kgo.DisableAutoCommit())
		series := func(name string, p int) string {
			return fmt.Sprintf(`kafka_consumergroup_%s{consumergroup="g",partition="%d",topic="t"}`, name, p)
		}
		time.Sleep(time.Minute)
		for p := range 3 { // The consumer has started at the end, and nothing is due.
			s.exportsOnce(series("lag", p), "50")
			s.exportsOnce(series("lag_seconds", p), "0")
		}
		if strings.Contains(s.GetAll("/metrics"), "\nkafka_consumergroup_current_offset") {
			t.Error("a group without a commit has an offset")
		}
		s.Expect(0, `cause: No commit\. .* t/0, t/1, t/2`, "group describe g")

		s.Sluice("produce t -p 1", "fails")
		s.Sluice("produce t -p 2", "fails")
		for i := range int64(30) {
			s.Sluice("produce t -p 0", "works")
			s.Must(consumer.CommitRecords(t.Context(), &kgo.Record{Topic: "t", Offset: 50 + i, LeaderEpoch: -1}))
			time.Sleep(2 * time.Second)
		}
		s.Expect(0, `cause: Blocked\. Partition t/1 has stayed without a commit .* 1 other partition`, "group describe g")
		s.exportsOnce(`kafka_consumergroup_lag_sum{consumergroup="g",topic="t"}`, "102")
		s.exportsOnce(`kafka_consumergroup_current_offset_sum{consumergroup="g",topic="t"}`, "80")
		for p := 1; p < 3; p++ {
			_, rest, _ := strings.Cut(s.GetAll("/metrics"), series("lag_seconds", p))
			var age float64
			if _, err := fmt.Sscan(rest, &age); err != nil || age < 60 || age > 110 {
				t.Errorf("partition %d is %v s behind, want the age of the record that fails: %v", p, age, err)
			}
		}
	})
}

func TestGroupThatStops(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := emptySite(t, 3, noBalancer, "offsets.topic.num.partitions=1", "offsets.retention.minutes=1", "offsets.retention.check.interval.ms=5000")
		s.spreadTopic()
		s.Sluice("group seek finished -t t --to end")
		s.Sluice("group seek shop -t t --to 10")
		s.Sluice("topic trim t -p 0 --to 10 --yes")

		client := s.Connect(kgo.ClientID("app"))
		_, err := s.join(client, 40_000)
		s.Must(err)
		time.Sleep(22 * time.Second)
		s.Expect(0, `silent: app@.* no heartbeat for 2\ds, and is removed after 40s\ncause: Stopped\. Member app@`, "group describe shop")
		s.Await("0 members", "group describe shop")
		for range 2 { // librdkafka gives no reason when it leaves after max.poll.interval.ms.
			joined, err := s.join(client, 30_000)
			s.Must(err)
			sync := kmsg.SyncGroupRequest{Group: "shop", MemberID: joined.MemberID, Generation: joined.Generation, ProtocolType: new("test"), Protocol: new("p")}
			_, err = sync.RequestWith(t.Context(), client)
			s.Must(err)
			leave := kmsg.LeaveGroupRequest{Group: "shop", Members: []kmsg.LeaveGroupRequestMember{{MemberID: joined.MemberID}}}
			_, err = leave.RequestWith(t.Context(), client)
			s.Must(err)
		}
		left := time.Now()
		out := s.Expect(0, `to do: .*max\.poll\.interval\.ms`, "group describe shop")
		_, notice, _ := strings.Cut(out, "offsets expire: from ")
		notice, _, _ = strings.Cut(notice, ",")
		if at, err := time.Parse(time.RFC3339, notice); err != nil || (at.Sub(left)-time.Minute).Abs() > 2*time.Second {
			t.Errorf("the last member left at %v, and the offsets expire at %q", left, notice)
		}
		time.Sleep(70 * time.Second)
		if s.logLines(`offsets expired`) != 1 || s.logLines(`WARN.*offsets expired.*shop.*unread\W+120\b.*t/2@10`) != 1 {
			t.Error("the log should warn of the group with unread records, and of no other")
		}

		s.Stop(3)
		s.Await("", "group seek shop --topic t:0 --to 20")
		s.Expect(6, "t/2|unreachable", "group seek shop --topic t --to 20 --timeout 5s")
	})
}
