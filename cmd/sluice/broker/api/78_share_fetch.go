package api

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/broker/api/internal/referral"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/share"
	"github.com/sluicelog/sluice/kafkaproto"
)

// shareFetch handles key 78, versions 1 and 2: it applies acknowledgements and acquires records for a member of a
// share group (KIP-932). Version 2 adds acquire modes (KIP-1206) and lock renewal (KIP-1222).
func (b *Broker) shareFetch(r *Request) {
	req := r.Body.(*kmsg.ShareFetchRequest)
	b.Shares.Fetch(r.Conn.Context(), r.limitedUser(), r.Conn.ID(), req, r.shareCheck(req.GroupID), func(result *share.FetchResult) {
		r.respondInTurn(responseFunc(func() { b.respondToShareFetch(r, req, result) }))
	})
}

func (b *Broker) respondToShareFetch(r *Request, req *kmsg.ShareFetchRequest, result *share.FetchResult) {
	resp, leaders := result.Response, shareLeaders{b: b, client: r.referralClient()}
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			if p.ErrorCode != 0 || p.AcknowledgeErrorCode != 0 {
				b.shareFetchFailed(*req.GroupID, t.TopicID, p)
			}
			p.ErrorCode = retriedCode(kmsg.ShareFetch, p.ErrorCode)
			p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch = leaders.hint(t.TopicID, p.Partition, p.ErrorCode, p.AcknowledgeErrorCode)
		}
	}
	for _, n := range leaders.endpoints(r) {
		resp.NodeEndpoints = append(resp.NodeEndpoints, kmsg.ShareFetchResponseNodeEndpoint(n))
	}
	fetched := 0
	for id, n := range result.RecordBytes() {
		fetched += n
		b.Stats.All.BytesOut.Add(int64(n))
		if t, err := b.topic("", id, true); err == nil {
			t.Stats.BytesOut.Add(int64(n))
			r.noteRecords(acl.Read, t, n)
		}
	}
	r.noteRejection(resp)
	resp.ThrottleMillis = r.throttle(fetched)
	r.send(result.Payload(r.appendResponseHeader(make([]byte, 0, 256))))
}

// shareLeaders collects the leaders to which a response redirects the client (KIP-951).
type shareLeaders struct {
	b      *Broker
	client referral.Client
	named  []int32
}

// hint returns the CurrentLeader of a partition with the given error codes. As in Kafka, it is zero unless this
// broker is not the leader.
func (l *shareLeaders) hint(topic kafkaproto.TopicID, partition int32, codes ...int16) (node, epoch int32) {
	for _, code := range codes {
		if err := kerr.ErrorForCode(code); errors.Is(err, kerr.NotLeaderForPartition) {
			t, _ := l.b.topic("", topic, true) // currentLeader accepts nil
			leader := l.b.currentLeader(l.client, t, partition, err)
			if leader == nil {
				return -1, -1
			}
			l.named = append(l.named, int32(leader.node))
			return int32(leader.node), int32(leader.epoch)
		}
	}
	return 0, 0
}

func (l *shareLeaders) endpoints(r *Request) []kmsg.ProduceResponseBroker {
	if l.named == nil {
		return nil
	}
	return l.b.nodeEndpoints(r.Conn, l.named)
}
