package assembly

import (
	"context"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/memory"
)

// saturate has two users take turns at three quarters of each pool for reading, so that each pool always has a waiter.
func saturate() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var users sync.WaitGroup
	for _, pool := range []*memory.Share{memory.Reads, memory.SmallBatches} {
		for _, name := range []string{"User:a", "User:b"} {
			users.Go(func() {
				for ctx.Err() == nil {
					held, _ := pool.ReserveContext(memory.WithOwner(ctx, memory.OwnerOf(name, netip.Addr{})), memory.DefaultLimit)
					time.Sleep(30 * time.Millisecond)
					held.Release()
				}
			})
		}
	}
	synctest.Wait()
	return func() {
		cancel()
		users.Wait()
	}
}

func TestQueueGetsItsTurnAtBusyPools(t *testing.T) {
	for _, setting := range []string{"share.order=key", "share.filter=offset >= 0", "share.auto.offset.reset=by_duration:PT1H"} {
		runQueue(t, func(q *queue) {
			q.set(meta.ResourceBroker, "", "errors.deadletterqueue.auto.create.topics.enable=true")
			q.produce("a b")
			defer saturate()()
			q.ackAll(q.expect("a b"), ackReject)
			time.Sleep(time.Second)
			q.expectStart(2)
		}, setting, "errors.deadletterqueue.topic.name=dlq.jobs", "errors.deadletterqueue.copy.record.enable=true")
	}
}

func TestQueueStaysUsableWithoutMemory(t *testing.T) {
	runQueue(t, func(q *queue) {
		q.produce("a")
		q.expect("a")
		q.produce("b")
		all := memory.Reads.Reserve(memory.DefaultLimit)
		defer all.Release()
		started := time.Now()
		q.expect("")
		if q.ack(0, ackAccept); time.Since(started) > time.Second {
			q.Errorf("a fetch and an acknowledgement took %v", time.Since(started))
		}
		time.AfterFunc(40*time.Second, all.Release)
		time.Sleep(35 * time.Second)
		q.expectAt(time.Now().Add(5*time.Second), "b")
	}, "share.order=key")
}
