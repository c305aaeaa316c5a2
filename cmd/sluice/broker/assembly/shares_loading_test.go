package assembly

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/share"
	"github.com/sluicelog/sluice/log/vfs"
)

// TestAcceptWhileTheStateLoads sends what a worker sends to a new leader: an accept of a job that it got from the former one.
func TestAcceptWhileTheStateLoads(t *testing.T) {
	for name, deferred := range map[string]bool{"deferred": true, "awaited": false} {
		t.Run(name, func(t *testing.T) {
			disk := vfs.Inject(vfs.Memory())
			runQueueOn(t, disk, func(q *queue) {
				q.produce("a")
				resume := make(chan struct{})
				disk.Hook(func(op vfs.Op, _ string) error {
					if op == vfs.OpSync {
						<-resume
					}
					return nil
				})
				q.request.MaxWaitMillis = 0
				q.expect("")
				err := q.acceptInFetch(0, deferred)
				close(resume)
				if !errors.Is(err, kerr.InvalidRecordState) {
					q.Errorf("the accept returned %v", err)
				}

				q.request.MaxWaitMillis = 5000
				q.expect("a")
				q.request.MaxWaitMillis = 0
				q.must(q.acceptInFetch(0, deferred))
				q.expectStart(1)
			})
		})
	}
}

// acceptInFetch returns the outcome of the acknowledgement.
func (q *queue) acceptInFetch(offset int64, deferred bool) error {
	req := q.request
	q.request.ShareSessionEpoch++
	req.Topics = []kmsg.ShareFetchRequestTopic{{TopicID: q.id(), Partitions: []kmsg.ShareFetchRequestTopicPartition{{
		AcknowledgementBatches: []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{
			{FirstOffset: offset, LastOffset: offset, AcknowledgeTypes: []int8{ackAccept}},
		},
	}}}}
	if deferred {
		req.UnknownTags.Set(share.DeferTag, nil)
	}
	resp, err := resultOf(func(done func(*share.FetchResult)) { q.API.Shares.Fetch(q.Context(), nil, 1, &req, nil, done) }).Inline()
	q.must(err)
	return kerr.ErrorForCode(resp.Topics[0].Partitions[0].AcknowledgeErrorCode)
}
