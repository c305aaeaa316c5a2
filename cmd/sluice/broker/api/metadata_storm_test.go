package api

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/memory"
)

// wideRig lists 6,000 partitions, most of them in views of the topic t. A response with all of them has about 160 KB.
func wideRig(t *testing.T) *rig {
	r := newRig(t, rigOptions{quiet: true})
	r.create("t", 200)
	for i := range 29 {
		r.create(fmt.Sprint("view", i), -1, config.ViewSource, "t", config.ViewFilter, "key = 'a'")
	}
	return r
}

func TestSmallMetadataPassesWideRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := wideRig(t)
		r.broker.listings.wide = memory.NewSlots(1)
		turn := r.broker.listings.wide.Reserve(1)

		named := &kmsg.MetadataRequest{Version: 12}
		for name := range r.broker.Topics() {
			named.Topics = append(named.Topics, kmsg.MetadataRequestTopic{Topic: &name})
		}

		var clients sync.WaitGroup
		began := time.Now()
		for req, want := range map[*kmsg.MetadataRequest]time.Duration{{}: time.Second, named: time.Second, metadataOfT(12): 0} {
			c := r.dial()
			clients.Go(func() {
				ask[*kmsg.MetadataResponse](c, req, 12)
				if waited := time.Since(began); waited != want {
					t.Errorf("a request that names %d topics waited %v, want %v", len(req.Topics), waited, want)
				}
			})
		}

		time.Sleep(time.Second)
		turn.Release()
		clients.Wait()
	})
}

func TestStormOfSlowReadersKeepsItsConnectionsAndTheBudget(t *testing.T) {
	const limit = 16 << 20
	defer memory.SetLimit(memory.Limit())

	synctest.Test(t, func(t *testing.T) {
		r := wideRig(t)
		r.broker.listings.wide = memory.NewSlots(1)
		memory.SetLimit(limit)

		storm := make([]*client, 60)
		for i := range storm {
			storm[i] = r.dial()
			storm[i].send(&kmsg.MetadataRequest{Version: 12})
		}

		time.Sleep(time.Second)
		const allowed = 2 * limit / 16
		if used := memory.Responses.Used(); used < allowed || used > allowed+200<<10 {
			t.Errorf("the unread responses take %d bytes, want %d and at most one more response", used, allowed)
		}

		modest := &kmsg.MetadataRequest{}
		for i := range widePartitions / 200 {
			modest.Topics = append(modest.Topics, kmsg.MetadataRequestTopic{Topic: new(fmt.Sprint("view", i))})
		}
		began := time.Now()
		ask[*kmsg.MetadataResponse](r.dial(), modest, 12)
		if waited := time.Since(began); waited > 0 {
			t.Errorf("a response that needs no room waited %v", waited)
		}

		var clients sync.WaitGroup
		for _, c := range storm {
			clients.Go(func() {
				if frame, err := c.frame(); err != nil || len(frame) <= unreservedCost {
					t.Errorf("a client read %d bytes: %v", len(frame), err)
				}
			})
		}
		clients.Wait()
	})
}

func TestWaitForASlotIsNoRequestTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, rigOptions{quiet: true})
		c := r.dial()
		altered := ask[*kmsg.AlterClientQuotasResponse](c, &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{
			Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user"}},
			Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: "request_percentage", Value: 1}},
		}}}, 1)
		wantCode(t, "the quota", altered.Entries[0].ErrorCode, nil)

		r.broker.listings.immediate = memory.NewSlots(1)
		turn := r.broker.listings.immediate.Reserve(1)
		time.AfterFunc(5*time.Second, turn.Release)

		for i := range 2 {
			if resp := ask[*kmsg.MetadataResponse](c, &kmsg.MetadataRequest{}, 12); resp.ThrottleMillis > 0 {
				t.Errorf("request %d was throttled for %d ms", i, resp.ThrottleMillis)
			}
		}
	})
}
