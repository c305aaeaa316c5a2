package api

import (
	"fmt"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/memory"
)

func TestDroppedBatchWithoutAcksClosesTheConnection(t *testing.T) {
	pollRig(t, nil, func(t *testing.T, r *rig) {
		topic, c := r.create("orders", 1), r.dial()
		req := produceRequest(topic, 0, recordsOf(batch.BuilderOptions{Codec: batch.Gzip}, 100), 0)
		req.SetVersion(9)
		all := memory.SmallBatches.Reserve(memory.DefaultLimit)
		defer all.Release()
		c.send(req)
		time.Sleep(20 * time.Second)
		c.wantClosed("a batch that found no memory")
		if got := r.dial().listOne(7, listRequest(topic, 0, listLatest)).Offset; got != 0 {
			t.Errorf("the log ends at %d", got)
		}
	})
}

// floodController stops the controller, and sends requests to create topics. The result lets the controller continue.
func floodController(r *rig, c *client, requests int) (resume func()) {
	blocked := make(chan struct{})
	r.broker.Controller.Refresh(func(error) { <-blocked })
	synctest.Wait()
	for i := range requests {
		req := createRequest(fmt.Sprint("t", i), 1, 1)
		req.SetVersion(7)
		c.send(req)
	}
	synctest.Wait()
	return func() { close(blocked) }
}

func TestUsersTakeTurnsAtTheController(t *testing.T) {
	const requests, admitted = 40, 12
	for _, outage := range []time.Duration{0, 21 * time.Second} {
		pollRig(t, nil, func(t *testing.T, r *rig) {
			c, ahead := r.dial(), make(chan bool, 1)
			resume := floodController(r, c, requests)
			r.broker.Controller.SubmitFor(memory.OwnerOf("User:other", netip.Addr{}), meta.DeleteTopics{}, func(_ meta.Result, err error) {
				ahead <- err == nil && r.broker.Controller.Image().Topic(fmt.Sprint("t", admitted)) == nil
			})
			time.Sleep(outage)
			if resume(); !<-ahead {
				t.Error("another user waited for the whole flood")
			}
			for i := range requests {
				var want *kerr.Error
				if outage > 0 && i >= admitted {
					want = kerr.RequestTimedOut
				}
				got := c.receive(&kmsg.CreateTopicsRequest{Version: 7}).(*kmsg.CreateTopicsResponse).Topics[0]
				if wantCode(t, got.Topic, got.ErrorCode, want); (r.broker.Controller.Image().Topic(got.Topic) == nil) != (want != nil) {
					t.Errorf("the response for %s disagrees with the metadata", got.Topic)
				}
			}
		})
	}
}
