package api

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/memory"
	"github.com/sluicelog/sluice/replica/liveness"
)

// electionRig has a topic t whose replicas are on brokers 8 and 9, and which has no leader yet.
type electionRig struct {
	*rig
	peers *others
	id    kafkaproto.PartitionID
}

func inElection(t *testing.T, body func(*electionRig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &electionRig{rig: newRig(t, rigOptions{quiet: true})}
		r.create("led", 1)
		r.peers = r.withOthers()
		r.id = r.place("t", []kafkaproto.NodeID{8, 9}).PartitionID(0)
		if err := r.broker.Engine.Delete(r.id); err != nil {
			t.Fatal(err)
		}
		r.broker.PublishTopics(r.broker.Controller.Image())
		body(r)
	})
}

func metadataOfT(version int16) *kmsg.MetadataRequest {
	return &kmsg.MetadataRequest{Version: version, Topics: []kmsg.MetadataRequestTopic{{Topic: new("t")}}}
}

// leaderOfT returns the entry of a response, and how long the request waited.
func (r *electionRig) leaderOfT(version int16) (kmsg.MetadataResponseTopicPartition, time.Duration) {
	began := time.Now()
	resp := ask[*kmsg.MetadataResponse](r.dial(), metadataOfT(version), version)
	return resp.Topics[0].Partitions[0], time.Since(began)
}

// A broker that was cut off has missed a leader which kept its epoch. That must not shorten the wait for its successor.
func TestWaitIsWholeAfterALeaderWasSeen(t *testing.T) {
	inElection(t, func(r *electionRig) {
		r.leaderOfT(12)
		time.Sleep(time.Minute)
		if _, waited := r.leaderOfT(12); waited > 2*sameEpochWithin {
			t.Errorf("a monitor waited %v for a partition that has had no leader for long", waited)
		}

		r.peers.leaders[r.id] = liveness.Leader{Node: 8, Live: true}
		r.leaderOfT(12)
		delete(r.peers.leaders, r.id)

		time.Sleep(time.Minute)
		if _, waited := r.leaderOfT(12); waited < electionWithin {
			t.Errorf("the request waited %v for a new election", waited)
		}
	})
}

func TestWaitingMetadataIsBounded(t *testing.T) {
	inElection(t, func(r *electionRig) {
		delayed := memory.NewSlots(1 << 20)
		r.broker.listings.delayed = delayed

		var flood []*client
		for range 2 << 20 / delayedBytes {
			flood = append(flood, r.dial())
			flood[len(flood)-1].send(metadataOfT(12))
		}
		synctest.Wait()
		if used := delayed.Used(); used < 1<<19 || used > 1<<20 {
			t.Fatalf("the waiting requests hold %d bytes, want most of 1 MiB", used)
		}
		if slots := r.broker.listings.immediate.Used(); slots > 0 {
			t.Errorf("the waiting requests hold %d slots", slots)
		}

		if p, waited := r.leaderOfT(12); waited > 0 || p.ErrorCode != kerr.LeaderNotAvailable.Code {
			t.Errorf("without memory, a request got %+v after %v, want an error at once", p, waited)
		}
		if p, waited := r.leaderOfT(8); waited > 0 || p.ErrorCode != 0 || p.Leader != 8 {
			t.Errorf("without memory, an old version got %+v after %v, want the likely leader at once", p, waited)
		}

		for _, c := range flood {
			_ = c.conn.Close()
		}
		time.Sleep(2 * longestLook)
		if used := delayed.Used(); used > 0 {
			t.Errorf("the requests of closed connections still hold %d bytes", used)
		}
	})
}

func TestDelayedMetadataIsBuiltInASlot(t *testing.T) {
	inElection(t, func(r *electionRig) {
		c := r.dial()
		c.send(metadataOfT(12))
		synctest.Wait()

		for {
			turn, ok := r.broker.listings.immediate.TryReserve(1)
			if !ok {
				break
			}
			time.AfterFunc(3*electionWithin, turn.Release)
		}

		began := time.Now()
		c.receive(metadataOfT(12))
		if waited := time.Since(began); waited != 3*electionWithin {
			t.Errorf("the response came after %v, and a slot was free after %v", waited, 3*electionWithin)
		}
		if used := r.broker.listings.delayed.Used(); used > 0 {
			t.Errorf("the request still holds %d bytes", used)
		}
	})
}

func TestWaitingMetadataDelaysNoWrite(t *testing.T) {
	inElection(t, func(r *electionRig) {
		led := r.topic("led")
		write := produceRequest(led, 0, recordsOf(batch.BuilderOptions{}, 1), 0)
		write.Version = 11

		began := time.Now()
		c := r.dial()
		c.send(metadataOfT(12))
		c.send(write)
		synctest.Wait()

		if end := r.broker.Engine.ByID(led.PartitionID(0)).LogEnd(); end != 1 || time.Since(began) > 0 {
			t.Errorf("the log ends at %d after %v, want 1 at once", end, time.Since(began))
		}
		c.receive(metadataOfT(12))
	})
}
