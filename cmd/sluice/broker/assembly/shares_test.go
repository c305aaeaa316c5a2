package assembly

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/controller/share"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/tier"
	"github.com/sluicelog/sluice/replica/engine"
)

func TestShareLockExpiryAndRenewal(t *testing.T) {
	runQueue(t, func(q *queue) {
		q.produce("a b c")
		q.expect("a b c")
		expiry := time.Now().Add(30 * time.Second)
		time.Sleep(25 * time.Second)
		q.ack(0, ackRenew, ackAccept)
		q.expectAt(expiry, "c#2")
		if s := q.API.Shares.Stats()[0]; s.Backlog != 2 || s.InFlight != 2 || s.Redeliveries != 1 || s.OldestAge < 30*time.Second {
			q.Errorf("stats %+v", s)
		}
		q.API.Shares.Disconnected(1)
		q.expectStart(0)
		q.restart()
		q.expect("a#2 c#3")
	})
}

// The member reconnects while the broker is still ending its old session.
func TestShareDisconnectSparesTheNextSession(t *testing.T) {
	runQueue(t, func(q *queue) {
		q.produce("a")
		q.expect("a")

		waiting := q.request
		var next delivery
		q.API.Shares.Fetch(context.Background(), nil, 1, &waiting, nil, func(*share.FetchResult) {
			q.produce("b")
			q.request.ShareSessionEpoch = 0
			next = q.expect("a#2 b")
		})
		q.API.Shares.Disconnected(1)

		q.ackAll(next, ackAccept)
		q.expectStart(2)
	})
}

func TestShareLimits(t *testing.T) {
	runQueue(t, func(q *queue) {
		q.request.ShareAcquireMode = 1
		q.produce(strings.Repeat("a ", 100) + "b c")
		q.expect(strings.TrimSpace(strings.Repeat("a ", 100)))
		q.expect("")
		q.ack(50, ackAccept)
		q.expect("b")
		for i, want := range []error{nil, kerr.ShareSessionLimitReached} {
			q.request.MemberID, q.request.ShareSessionEpoch = new(fmt.Sprint(i)), 0
			if err := q.fetch().err; !errors.Is(err, want) {
				q.Errorf("session %d: %v, want %v", i+2, err, want)
			}
		}
	}, "share.partition.max.record.locks=100")
}

func TestShareFetchWaitsForMinBytes(t *testing.T) {
	runQueue(t, func(q *queue) {
		q.request.MinBytes = 150
		q.produce("a")
		time.AfterFunc(time.Second, func() { q.produce("b c d e f g h") })
		q.expectAt(time.Now().Add(time.Second), "a b c d e f g h")
	})
}

func TestShareOffsetReset(t *testing.T) {
	for reset, want := range map[string]string{"earliest": "old new", "latest": "", "by_duration:PT5S": "new"} {
		runQueue(t, func(q *queue) {
			q.produce("old")
			time.Sleep(10 * time.Second)
			q.produce("new")
			q.ackAll(q.expect(want), ackAccept)
			q.restart()
			q.produce("next")
			q.expect("next")
			q.seek(1)
			q.expect("new next")
			q.seek(4)
			q.produce("skipped reached")
			q.expect("reached")
		}, "share.auto.offset.reset="+reset)
	}
}

func TestShareIsolation(t *testing.T) {
	for level, want := range map[string][2]string{"read_committed": {"a", "c d e"}, "read_uncommitted": {"a b c d", "e"}} {
		runQueue(t, func(q *queue) {
			write := func(id kafkaproto.ProducerID, words string) {
				q.append(jobBatch(batch.BuilderOptions{Transactional: true, Producer: &batch.Producer{ID: id, BaseSequence: -1}}, words))
			}
			end := func(id kafkaproto.ProducerID, kind batch.ControlKind) {
				q.append(batch.Control(kind, 0, id, 0, 0), nil)
			}
			q.produce("a")
			write(1, "b")
			write(2, "c")
			q.produce("d")
			q.ackAll(q.expect(want[0]), ackAccept)
			end(1, batch.Abort)
			write(1, "e")
			end(2, batch.Commit)
			end(1, batch.Commit)
			q.ackAll(q.expect(want[1]), ackAccept)
			q.expectStart(8)
		}, "share.isolation.level="+level)
	}
}

func TestShareGapsFromCompactionAndRetention(t *testing.T) {
	for _, filter := range []string{"", "key <> 'z'"} {
		runQueue(t, func(q *queue) {
			for _, words := range []string{"x1 a1 b1", "a2", "c1 b2", "a3 b3"} {
				q.produce(words)
			}
			q.ackAll(q.expect("x1 a1 b1 a2 c1 b2 a3 b3"), ackRelease)
			q.must(q.jobs().Roll())
			q.set(meta.ResourceTopic, "jobs", "cleanup.policy=compact,delete")
			time.Sleep(time.Minute)
			_, err := q.jobs().DeleteRecords(1)
			q.must(err)
			q.ackAll(q.expect("c1#2 a3#2 b3#2"), ackAccept)
			q.expect("")
			q.expectStart(8)
		}, "share.filter="+filter)
	}
}

func TestShareStateIsDeletedWithItsTopic(t *testing.T) {
	runQueue(t, func(q *queue) {
		q.produce("a b")
		q.ackAll(q.expect("a b"), ackAccept)
		_, err := quorum.Call[meta.DeleteTopicsResult](q.Controller, meta.DeleteTopics{Topics: []meta.TopicRef{{Name: "jobs"}}})
		q.must(err)
		q.create("jobs")
		q.produce("c")
		q.request.ShareSessionEpoch = 0
		q.expect("c")
		if q.expectStart(0); len(q.starts()) != 1 {
			q.Errorf("start offsets %v include the deleted topic", q.starts())
		}
		q.must(resultOf(func(done func(error)) { q.API.Shares.DeleteGroup("workers", done) }))
		if time.Sleep(time.Second); len(q.starts())+len(q.API.Shares.Stats()) != 0 {
			q.Errorf("the deleted group has %v and %+v", q.starts(), q.API.Shares.Stats())
		}
	})
}

func TestShareViewSendsOnlyItsRecords(t *testing.T) {
	runQueue(t, func(q *queue) {
		q.topic = "public"
		q.create(q.topic, "view.source=jobs", "view.filter=key = 'p'")
		q.produce("secret p1 secret p2 p3 secret")
		twins := batch.NewBuilder(batch.BuilderOptions{KeepOffsets: true}) // two records claim one offset
		twins.Add(batch.Record{Key: []byte("s"), Value: []byte("secret")})
		twins.Add(batch.Record{Key: []byte("p"), Value: []byte("p4")})
		twins.SetLastOffsetDelta(1)
		q.append(twins.Build())
		first := q.expect("p1 p3 p4")
		q.restart()
		again := q.expect("p1 p3 p4")
		if first.sent != 3 || again.sent != 3 {
			q.Errorf("the responses held %d and %d records", first.sent, again.sent)
		}
		q.ackAll(again, ackAccept)
		q.expectStart(8)
	}, "share.filter=value <> 'p2'")
}

func TestShareUndecodableBatchStopsAFilter(t *testing.T) {
	runQueue(t, func(q *queue) {
		q.produce("a")
		bad, err := jobBatch(batch.BuilderOptions{Codec: batch.Gzip}, "b")
		clear(bad.Payload())
		bad.SetMaxTimestamp(batch.CreateTime, 1) // recomputes the CRC
		q.append(bad, err)
		q.produce("c")
		q.expect("a")
		if err := q.fetch().err; !errors.Is(err, kerr.InvalidRecord) {
			q.Fatalf("got %v", err)
		}
		q.seek(2)
		q.expect("c")
	}, "share.filter=key <> 'z'")
}

func TestShareDelayAndBackoffUnderKeyOrder(t *testing.T) {
	runQueue(t, func(q *queue) {
		soon, later := time.Now().Add(3*time.Second+time.Microsecond), time.Now().Add(8*time.Second)
		q.produce(fmt.Sprintf("a1@%d a2 b1@%s c1@tomorrow c2@0", later.UnixMilli(), soon.Format(time.RFC3339Nano)))
		q.ackAll(q.expect("c1"), ackAccept)
		q.ackAll(q.expect("c2"), ackAccept)
		if n := q.API.Shares.Stats()[0].MalformedDelays; n != 1 {
			q.Errorf("%d malformed delays", n)
		}
		q.restart()
		q.ackAll(q.expectAt(soon, "b1"), ackAccept)
		q.expectAt(later, "a1")
		for i, seconds := range []time.Duration{2, 4, 5} {
			due := time.Now().Add(seconds * time.Second)
			q.ack(0, ackRelease)
			q.restart()
			q.expectAt(due, fmt.Sprint("a1#", i+2))
		}
		q.ack(0, ackReject)
		q.expect("a2")
	}, "share.order=key", "share.delay.header=at", "share.delay.malformed=deliver", "share.release.backoff.ms=2000", "share.release.backoff.max.ms=5000")
}

// drain accepts records until a fetch is empty.
func (q *queue) drain() (values []string) {
	for d := q.fetch(); len(d.ranges) > 0; d = q.fetch() {
		values = append(values, d.values...)
		q.ackAll(d, ackAccept)
	}
	return values
}

// The state of this test needs several requests to write and to read.
func TestShareManyDelayedRecords(t *testing.T) {
	runQueue(t, func(q *queue) {
		const n = 60_000
		q.produce(strings.Repeat(fmt.Sprintf("d@%d z ", time.Now().Add(time.Minute).UnixMilli()), n) + "now")
		q.ackAll(q.expect("now"), ackAccept)
		q.restart()
		q.expect("")
		time.Sleep(time.Minute)
		if got := len(q.drain()); got != n {
			q.Errorf("got %d of %d records", got, n)
		}
		q.expectStart(2*n + 1)
	}, "share.delay.header=at", "share.filter=key <> 'z'")
}

func TestShareDeliversEveryRecordOnce(t *testing.T) {
	for seed := range tier.Of(t, 12, 0).Seeds() {
		setting := []string{"share.order=none", "share.order=key", "share.filter=key <> 'a'"}[seed%3]
		runQueue(t, func(q *queue) {
			random := rand.New(rand.NewPCG(seed, 0))
			var want, got []string
			for range 40 {
				from := len(want)
				for range 1 + random.IntN(12) {
					want = append(want, fmt.Sprintf("%c%04d", 'a'+random.IntN(5), len(want)))
				}
				q.produce(strings.Join(want[from:], " "))
				q.request.MaxRecords, q.request.MaxBytes, q.request.ShareAcquireMode = 1+random.Int32N(20), random.Int32N(600), int8(random.IntN(2))
				switch d := q.fetch(); random.IntN(12) {
				case 0:
					q.restart()
				case 1, 2: // the records stay locked until the next restart
					q.must(q.jobs().Roll())
				default:
					got = append(got, d.values...)
					q.ackAll(d, ackAccept)
				}
			}
			q.restart()
			time.Sleep(time.Minute) // under key order, locks outlast a restart
			got = append(got, q.drain()...)
			want = slices.DeleteFunc(want, func(v string) bool { return seed%3 == 2 && v[0] == 'a' })
			if slices.Sort(want); setting != "share.order=key" {
				slices.Sort(got)
			}
			if slices.SortStableFunc(got, func(a, b string) int { return int(a[0]) - int(b[0]) }); !slices.Equal(got, want) {
				q.Errorf("seed %d: got %v, want %v", seed, got, want)
			}
		}, setting)
	}
}

// letters returns the value size and the header values of each record in a topic.
func (q *queue) letters(topic string) (all []string) {
	read, err := q.Engine.Get(topic, 0).Read(0, 1<<30, engine.ReadUncommitted, true)
	q.must(err)
	defer read.Range.Release()
	if read.Range.Len == 0 {
		return nil
	}
	data := make([]byte, read.Range.Len)
	_, err = read.Range.File.ReadAt(data, read.Range.Pos)
	q.must(err)
	q.eachRecord(data, func(r *batch.Record) {
		text := fmt.Sprint(len(r.Value))
		for _, h := range r.Headers {
			if h.Key != "__dlq.errors.leader.epoch" {
				text += " " + string(h.Value)
			}
		}
		all = append(all, strings.TrimSuffix(text, " "+q.id().String()))
	})
	return all
}

// Records stay unarchived, also across a restart without consumers, until their dead letters can be written.
//
// Dynamic settings: errors.deadletterqueue.auto.create.topics.enable, errors.deadletterqueue.group.enable,
// errors.deadletterqueue.topic.name.prefix.
func TestShareDeadLetters(t *testing.T) {
	runQueue(t, func(q *queue) {
		q.produce("a@own bb c")
		q.expect("a bb c")
		q.ack(0, ackReject, ackRelease, ackAccept)
		q.expectStart(0)
		q.restart()
		q.set(meta.ResourceBroker, "", "errors.deadletterqueue.auto.create.topics.enable=true", "errors.deadletterqueue.topic.name.prefix=x")
		q.expectStart(0)
		q.set(meta.ResourceBroker, "", "errors.deadletterqueue.topic.name.prefix=dlq")
		q.expectStart(1)
		q.set(meta.ResourceTopic, "dlq.jobs", "errors.deadletterqueue.group.enable=false")
		q.ackAll(q.expect("bb#2"), ackRelease)
		q.expectStart(1)
		q.set(meta.ResourceTopic, "dlq.jobs", "errors.deadletterqueue.group.enable=true", "max.message.bytes=1000")
		q.expectStart(3)
		for _, size := range []int{2000, 600_000} {
			q.produce(strings.Repeat("x", size))
			q.ackAll(q.fetch(), ackReject)
		}
		q.expectStart(5)
		want := []string{
			"1 own jobs 0 0 workers 1 Offset rejected by client.",
			"2 jobs 0 1 workers 2 Offset delivery count exceeded the threshold.",
			"2000 jobs 0 3 workers 1 Offset rejected by client.",
			"0 jobs 0 4 workers 1 Offset rejected by client.",
		}
		if got, s := q.letters("dlq.jobs"), q.API.Shares.Stats()[0]; !slices.Equal(got, want) || s.DeadLetters != 4 || s.UncopiedDeadLetters != 1 {
			q.Errorf("dead letters %q, stats %+v", got, s)
		}
	}, "errors.deadletterqueue.topic.name=dlq.jobs", "errors.deadletterqueue.copy.record.enable=true", "share.delivery.count.limit=2")
}
