package api

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto/batch"
)

func TestSessionLifetime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newSASLRig(t, map[string]string{"connections.max.reauth.ms": "5000"}).dial().logInAs("alice")
		time.Sleep(time.Minute) // an idle client can re-authenticate after its session has expired
		c.logInAs("alice")
		time.Sleep(4999 * time.Millisecond)
		ask[*kmsg.MetadataResponse](c, &kmsg.MetadataRequest{}, 1)
		time.Sleep(time.Millisecond)
		c.send(&kmsg.MetadataRequest{})
		c.wantClosed("a request in an expired session")
	})
}

// TestSessionExpiresInTheBacklog sends a request in time, behind a batch that waits for admission beyond the session's end.
func TestSessionExpiresInTheBacklog(t *testing.T) {
	for name, c := range map[string]struct {
		next   func(*Topic) kmsg.Request
		served bool
	}{
		"Produce":     {func(topic *Topic) kmsg.Request { return bulkRequest(topic) }, true},
		"Metadata":    {func(*Topic) kmsg.Request { return &kmsg.MetadataRequest{Version: 1} }, true},
		"ListOffsets": {func(*Topic) kmsg.Request { return &kmsg.ListOffsetsRequest{Version: 1} }, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newSASLRig(t, map[string]string{"connections.max.reauth.ms": "3000", "sluice.durability": "strict"})
				topic := r.create("events", 1, "max.message.bytes", "8000000")
				producer := r.dial().logInAs("admin")
				requests := []kmsg.Request{bulkRequest(topic), bulkRequest(topic), c.next(topic)}

				r.hold()
				var sending sync.WaitGroup
				sending.Go(func() {
					for _, req := range requests {
						producer.send(req)
					}
				})
				synctest.Sleep(4 * time.Second)
				r.letGo()

				for i, req := range requests {
					if i < 2 || c.served {
						producer.receive(req)
					}
				}
				sending.Wait()

				if c.served {
					time.Sleep(4 * time.Second)
					producer.send(&kmsg.MetadataRequest{})
				}
				producer.wantClosed("a read, or a request after the backlog has ended")
			})
		})
	}
}

// bulkRequest fills the first window of admission.
func bulkRequest(topic *Topic) *kmsg.ProduceRequest {
	req := produceRequest(topic, -1, recordsOf(batch.BuilderOptions{}, 3<<20), 0)
	req.Version = 9
	return req
}
