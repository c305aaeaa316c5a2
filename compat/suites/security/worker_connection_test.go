package security

import (
	"bytes"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

// TestWorkerKeepsItsJobAtTheConnectionLimit has a worker that is silent for 20 s, while another user opens too many connections.
func TestWorkerKeepsItsJobAtTheConnectionLimit(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startSignOn(t, "max.connections=30")
		s.Sluice("queue create jobs -p 1")
		s.Sluice("produce jobs", "the-job")
		address := s.Brokers[0].Address()
		admin := s.Connect(kgo.SASL(plainLogin("admin")))
		topics, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), admin)
		s.Must(err)
		admin.Close()

		fetch := kmsg.NewPtrShareFetchRequest()
		fetch.Version = 1
		fetch.GroupID = new("jobs")
		fetch.MemberID = new("worker")
		fetch.MaxRecords = 1
		fetch.BatchSize = 1
		fetch.MaxBytes = 1 << 20
		fetch.MaxWaitMillis = 1000
		for _, topic := range topics.Topics {
			if *topic.Topic == "jobs" {
				fetch.Topics = []kmsg.ShareFetchRequestTopic{{TopicID: topic.TopicID, Partitions: []kmsg.ShareFetchRequestTopicPartition{{}}}}
			}
		}
		worker := dialAs(t, address, "admin")
		s.Poll("the membership", func() bool {
			worker.call(&kmsg.FindCoordinatorRequest{CoordinatorKey: "jobs"})
			join := &kmsg.ShareGroupHeartbeatRequest{Version: 1, GroupID: "jobs", MemberID: "worker", SubscribedTopicNames: []string{"jobs"}}
			return worker.call(join).(*kmsg.ShareGroupHeartbeatResponse).ErrorCode == 0
		})
		s.Poll("the job", func() bool {
			resp := worker.call(fetch).(*kmsg.ShareFetchResponse)
			s.Must(kerr.ErrorForCode(resp.ErrorCode))
			fetch.ShareSessionEpoch++
			return bytes.Contains(resp.AppendTo(nil), []byte("the-job"))
		})

		time.Sleep(20 * time.Second)
		for range 60 {
			conn := dialFrames(t, address)
			if conn.call(kmsg.NewPtrApiVersionsRequest()) != nil {
				conn.login(plainLogin("bob"), 2)
			}
		}
		s.Logs(1, "too many connections")

		accept := kmsg.ShareAcknowledgeRequestTopicPartition{
			AcknowledgementBatches: []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{{AcknowledgeTypes: []int8{1}}},
		}
		resp, open := worker.call(&kmsg.ShareAcknowledgeRequest{
			Version: 1, GroupID: fetch.GroupID, MemberID: fetch.MemberID, ShareSessionEpoch: fetch.ShareSessionEpoch,
			Topics: []kmsg.ShareAcknowledgeRequestTopic{{TopicID: fetch.Topics[0].TopicID, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{accept}}},
		}).(*kmsg.ShareAcknowledgeResponse)
		if !open {
			t.Fatal("the worker's connection was closed")
		}
		s.Must(kerr.ErrorForCode(resp.ErrorCode))
		s.Must(kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode))
	})
}

// TestAbandonedShareSessionsLockNobodyOut fills the limit with share sessions that are silent and hold no locks.
func TestAbandonedShareSessionsLockNobodyOut(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const limit = 10
		s := startSignOn(t, "max.connections="+strconv.Itoa(limit))
		s.Sluice("queue create jobs -p 1")
		s.Sluice("acl create --principal bob --operation read --group jobs")
		time.Sleep(time.Second)

		for i := range limit {
			fetch := kmsg.NewPtrShareFetchRequest()
			fetch.Version = 1
			fetch.GroupID = new("jobs")
			fetch.MemberID = new("worker-" + strconv.Itoa(i))
			resp := dialAs(t, s.Brokers[0].Address(), "bob").call(fetch).(*kmsg.ShareFetchResponse)
			s.Must(kerr.ErrorForCode(resp.ErrorCode))
		}

		time.Sleep(20 * time.Second)
		if dialFrames(t, s.Brokers[0].Address()).call(kmsg.NewPtrApiVersionsRequest()) == nil {
			t.Fatal("the new connection was rejected")
		}
	})
}
