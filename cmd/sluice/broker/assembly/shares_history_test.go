package assembly

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/history"
	"github.com/sluicelog/sluice/log/producer"
	"github.com/sluicelog/sluice/log/vfs"
	"github.com/sluicelog/sluice/replica/engine"
)

// cutPower restarts the broker without what it has not synced.
func (q *queue) cutPower() {
	q.options.FS = q.options.FS.(*vfs.PowerFS).Crash(vfs.PowerCrash)
	_ = q.Close() // it has crashed
	q.Broker, q.request.ShareSessionEpoch = start(q.T, q.options), 0
}

// restartWithout restarts the broker without some entries of its data directory, and confirms its settings.
func (q *queue) restartWithout(names ...string) {
	q.restartUnconfirmed(names...)
	q.confirmSettings()
}

func (q *queue) restartUnconfirmed(names ...string) {
	q.must(q.Close())
	for _, name := range names {
		q.must(q.options.FS.RemoveAll("/data/" + name))
	}
	q.Broker, q.request.ShareSessionEpoch = start(q.T, q.options), 0
}

// Jobs are written at once after each loss, before the share partition is open.
func TestEveryJobInTheLogIsDeliveredAfterLosses(t *testing.T) {
	for seed := range uint64(8) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			runQueueOn(t, vfs.PowerLoss(seed), func(q *queue) { q.workThroughLosses(rand.New(rand.NewPCG(seed, 0))) })
		})
	}
}

func (q *queue) workThroughLosses(random *rand.Rand) {
	q.retainUntilAcked("sluice.durability=relaxed")
	unfinished := map[string]kafkaproto.Offset{}
	work := func(limit int32) int {
		q.request.MaxRecords = limit
		d := q.fetch()
		if q.must(d.err); len(d.values) > 0 {
			q.ackAll(d, ackAccept)
		}
		for _, value := range d.values {
			job, _, _ := strings.Cut(value, "#")
			delete(unfinished, job)
		}
		return len(d.values)
	}
	losses := []func(){
		q.restart, q.cutPower, q.cutPower, q.cutPower,
		func() { q.restartWithout("journal") },
		func() { q.restartWithout("journal", "jobs-0") },
		func() { q.restartWithout("journal", meta.ShareGroupState+"-0") },
	}
	for round := range 12 {
		for n := range 1 + random.IntN(8) {
			job := fmt.Sprint("j", round, ".", n)
			unfinished[job] = q.jobs().LogEnd()
			q.produce(job)
		}
		if random.IntN(3) == 0 {
			time.Sleep(11 * time.Second) // two rounds of acked retention
		}
		for range random.IntN(3) {
			work(1 + random.Int32N(8))
		}
		epoch, end := q.jobs().LeaderEpoch(), q.jobs().LogEnd()
		losses[random.IntN(len(losses))]()
		if now := q.jobs(); now.LeaderEpoch() < epoch || now.LeaderEpoch() == epoch && now.LogEnd() < end {
			q.Fatalf("round %d: the log ended at %d in epoch %d, and continues at %d in epoch %d", round, end, epoch, now.LogEnd(), now.LeaderEpoch())
		}
		maps.DeleteFunc(unfinished, func(_ string, at kafkaproto.Offset) bool { return at >= q.jobs().LogEnd() })
	}
	for work(500) > 0 {
	}
	if time.Sleep(11 * time.Second); len(unfinished) > 0 || q.jobs().LogStart() != q.jobs().LogEnd() {
		q.Fatalf("never delivered: %v; the log has offsets from %d to %d", unfinished, q.jobs().LogStart(), q.jobs().LogEnd())
	}
}

func TestStartOffsetIsCutBeforeThePartitionOpens(t *testing.T) {
	for name, finish := range map[string]func(*queue){
		"accepted": func(q *queue) { q.ackAll(q.expect("a b c"), ackAccept) },
		"sought":   func(q *queue) { q.seek(3); q.expect("") },
	} {
		t.Run(name, func(t *testing.T) {
			runQueue(t, func(q *queue) {
				q.produce("a b c")
				finish(q)
				q.restartWithout("journal", "jobs-0")
				q.produce("d e f g")
				if got := q.starts()[q.jobs().ID()].Start; got != 0 {
					q.Errorf("start offset %d, want 0", got)
				}
				q.expect("d e f g")
			})
		})
	}
}

func TestQueueDeliversAfterItsEpochsFell(t *testing.T) {
	runQueue(t, func(q *queue) {
		q.must(q.Store.RaiseTerms(map[kafkaproto.PartitionID]uint64{q.jobs().ID(): 1 << 20}))
		q.restart()
		q.produce("e")
		q.ackAll(q.expect("e"), ackAccept)
		q.restartWithout("journal", "jobs-0") // no other log has such a term
		if now := q.jobs().LeaderEpoch(); now >= 1<<20 {
			q.Fatalf("the epoch has not fallen: %d", now)
		}
		q.produce("f g h")
		q.expect("f g h")
	})
}

func (q *queue) commitAudit(offset int64, epoch int32) { q.commitTagged(offset, epoch, kmsg.Tags{}) }

func (q *queue) seekAudit(offset int64) {
	var tags kmsg.Tags
	tags.Set(history.ProofTag, nil)
	q.commitTagged(offset, -1, tags)
}

func (q *queue) commitTagged(offset int64, epoch int32, tags kmsg.Tags) {
	resp := resultOf(func(done func(*kmsg.OffsetCommitResponse)) {
		q.API.Groups.OffsetCommit(nil, &kmsg.OffsetCommitRequest{Version: 8, Group: "audit", Generation: -1, UnknownTags: tags, Topics: []kmsg.OffsetCommitRequestTopic{
			{Topic: "jobs", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: epoch}}},
		}}, done)
	})
	q.must(kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode))
}

// A consumer commits what it read before a power loss, in time, afterwards, or when the topic has become strict.
func TestCommittedOffsetDeletesNothingWrittenAfterAPowerLoss(t *testing.T) {
	losses := 0
	for n := range uint64(48) {
		seed, late, last := n/3, n%3 > 0, n%3 == 2
		runQueueOn(t, vfs.PowerLoss(seed), func(q *queue) {
			q.set(meta.ResourceTopic, "jobs", "sluice.durability=relaxed", "retention.policy=acked", "retention.acked.groups=audit")
			q.commitAudit(0, -1)
			q.produce("a b c")
			epoch := int32(q.jobs().LeaderEpoch())
			if !late {
				q.commitAudit(3, epoch)
			}
			q.cutPower()
			kept := q.jobs().LogEnd()
			if q.produce("d e f g"); late && !last {
				q.commitAudit(3, epoch)
			}
			if q.set(meta.ResourceTopic, "jobs", "sluice.durability=strict"); last {
				q.commitAudit(3, epoch)
			}
			if time.Sleep(11 * time.Second); q.jobs().LogStart() > kept {
				q.Errorf("seed %d, late %t: the new records begin at %d, and the log at %d", seed, late, kept, q.jobs().LogStart())
			}
			if late && kept < 3 {
				losses++
			}
		})
	}
	if losses == 0 {
		t.Error("no late commit followed a loss")
	}
}

func TestCommitWithoutAnEpochDeletesNothingWrittenAfterAPowerLoss(t *testing.T) {
	for seed := range uint64(8) {
		runQueueOn(t, vfs.PowerLoss(seed), func(q *queue) {
			q.set(meta.ResourceTopic, "jobs", "sluice.durability=relaxed", "retention.policy=acked", "retention.acked.groups=audit")
			q.produce("a b c")
			q.commitAudit(0, -1)
			q.cutPower()
			kept := q.jobs().LogEnd()
			q.produce("d e f g")
			q.commitAudit(4, -1)
			if time.Sleep(11 * time.Second); q.jobs().LogStart() > kept {
				q.Errorf("seed %d: the new records begin at %d, and the log at %d", seed, kept, q.jobs().LogStart())
			}
			q.seekAudit(int64(kept))
			q.commitAudit(4, -1)
			if time.Sleep(11 * time.Second); q.jobs().LogStart() != 4 {
				q.Errorf("seed %d: after a seek the log starts at %d", seed, q.jobs().LogStart())
			}
		})
	}
}

func TestCommittedOffsetDeletesNothingWrittenAfterALoss(t *testing.T) {
	for _, epoch := range []int32{-1, 0, 2} {
		runQueue(t, func(q *queue) {
			commit := q.commitAudit
			expectLogStart := func(want kafkaproto.Offset, blocked bool) {
				q.Helper()
				if time.Sleep(11 * time.Second); q.jobs().LogStart() != want || blocked != (len(q.problems("retention_blocked")) > 0) {
					q.Fatalf("committed epoch %d: log start %d, want %d; problems %+v", epoch, q.jobs().LogStart(), want, q.Problems())
				}
			}
			q.set(meta.ResourceTopic, "jobs", "retention.policy=acked", "retention.acked.groups=audit")
			q.produce("a")
			q.restart()
			q.produce("b c")
			commit(2, epoch) // an election has lost nothing
			expectLogStart(2, false)
			q.restartWithout("journal", "jobs-0")
			q.produce("d e f g")
			expectLogStart(0, true)
			commit(3, -1) // a manually assigned consumer has not noticed the loss
			expectLogStart(0, true)
			q.seekAudit(2)
			expectLogStart(2, false)
		})
	}
}

func TestListedGroupGetsLettersFromAPartitionThatNobodyFetched(t *testing.T) {
	runQueue(t, func(q *queue) {
		q.createLetterTopic()
		q.retainUntilAcked("retention.ms=1000")
		q.produce(fmt.Sprint("a@", time.Now().Add(time.Hour).UnixMilli()))
		time.Sleep(11 * time.Minute)
		if got := q.letters("dlq.jobs"); len(got) != 1 || q.jobs().LogStart() != 1 {
			q.Errorf("dead letters %q, log start %d", got, q.jobs().LogStart())
		}
	}, append(withCopies, "share.delay.header=at")...)
}

func TestMissingPageFinishesNothing(t *testing.T) {
	runQueue(t, func(q *queue) {
		q.retainUntilAcked()
		q.produce(strings.Repeat(fmt.Sprint("later@", time.Now().Add(time.Hour).UnixMilli(), " now "), 700))
		q.request.MaxRecords = 2000
		for accepted := 0; accepted < 700; {
			d := q.fetch()
			q.ackAll(d, ackAccept)
			accepted += len(d.values)
		}
		firstPage := kbin.AppendUuid(kbin.AppendCompactString(kbin.AppendInt16(nil, 101), "workers"), q.id())
		tombstone := batch.NewBuilder(batch.BuilderOptions{})
		tombstone.Add(batch.Record{Timestamp: time.Now().UnixMilli(), Key: kbin.AppendVarlong(kbin.AppendInt32(firstPage, 0), 0)})
		b, err := tombstone.Build()
		q.must(err)
		_, err = q.Engine.Get(meta.ShareGroupState, 0).Append(b, engine.AppendOptions{Producer: producer.CheckOptions{Origin: producer.Coordinator}})
		q.must(err)
		q.restartWithout("journal")
		if time.Sleep(time.Minute); q.jobs().LogStart() != 0 {
			q.Errorf("the log starts at %d, after waiting jobs", q.jobs().LogStart())
		}
		if d := q.fetch(); len(d.values) == 0 {
			q.Errorf("nothing was delivered again: %v", d.err)
		}
	}, "share.delay.header=at")
}
