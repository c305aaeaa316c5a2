package api

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/replica/engine"
)

// modelPartition is a partition of a session, with the offsets that the client has last received.
type modelPartition struct {
	asking
	hw, start int64
}

// sessionModel derives each incremental response from a fetch of all partitions without a session.
type sessionModel struct {
	session
	t         *testing.T
	r         *rig
	rng       *rand.Rand
	other     *client
	isolation int8

	stable       *Topic // Its first partition is always in the session, and readable.
	source, view *Topic // The session has only the view, so that a change moves one of its partitions.
	order        []*modelPartition
	moved        []*modelPartition // the next request names them
	openTxn      map[*engine.Partition]kafkaproto.ProducerID
	producers    kafkaproto.ProducerID
	denied       bool
}

const modelPartitions = 3

func (m *sessionModel) pick() (*Topic, int32) {
	topics := []*Topic{m.stable, m.view, m.r.broker.Topics()["a"], m.r.broker.Topics()["b"]}
	topics = slices.DeleteFunc(topics, func(t *Topic) bool { return t == nil })
	return topics[m.rng.IntN(len(topics))], m.rng.Int32N(modelPartitions)
}

// changeBroker makes one change, and reports whether it wakes a parked fetch.
func (m *sessionModel) changeBroker() (wakes bool) {
	topic, n := m.pick()
	p := topic.Partitions[n]
	var err error
	switch choice := m.rng.IntN(20); {
	case choice == 0:
		if m.r.broker.Topics()["b"] == nil {
			m.r.create("b", modelPartitions)
		} else {
			m.r.delete("b")
		}
		return false
	case choice == 1:
		m.toggleDenial()
		return false
	case topic == m.view: // It is never trimmed, because the start of a view depends on earlier reads.
		m.r.regions(m.source, n, time.Now().UnixMilli(), []string{"eu", "us"}[m.rng.IntN(2)])
	case choice < 7:
		_, err = p.DeleteRecords(kafkaproto.Offset(m.rng.Int64N(int64(p.HighWatermark()) + 1)))
	default:
		_, err = p.Append(m.nextBatch(p), engine.AppendOptions{NowMs: m.r.broker.nowMs()})
	}
	if err != nil {
		m.t.Fatal(err)
	}
	return true
}

func (m *sessionModel) nextBatch(p *engine.Partition) batch.Batch {
	producer, open := m.openTxn[p]
	switch {
	case m.rng.IntN(2) == 0:
		return recordsOf(batch.BuilderOptions{}, 100)
	case open:
		delete(m.openTxn, p)
		if m.rng.IntN(2) == 0 {
			return batch.Control(batch.Abort, 1, producer, 0, time.Now().UnixMilli())
		}
		return batch.Control(batch.Commit, 1, producer, 0, time.Now().UnixMilli())
	}
	m.producers++
	m.openTxn[p] = m.producers
	return recordsOf(batch.BuilderOptions{Producer: &batch.Producer{ID: m.producers}, Transactional: true}, 10)
}

func (m *sessionModel) toggleDenial() {
	m.denied = !m.denied
	if m.denied {
		denial := anonymousACL(acl.Read, acl.Topic("a"))
		denial.Host = "*"
		denial.Permission = acl.Deny
		m.r.addACLs(denial)
		return
	}
	ask[*kmsg.DeleteACLsResponse](m.other, &kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{{
		ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}}}, 3)
}

func (m *sessionModel) find(topic *Topic, n int32) int {
	return slices.IndexFunc(m.order, func(p *modelPartition) bool {
		sameTopic := p.topic.ID == topic.ID || (m.version < 13 && p.topic.Name == topic.Name)
		return sameTopic && p.partition == n
	})
}

// changeSession adds a partition or moves its position, now and then to an invalid one.
func (m *sessionModel) changeSession() {
	topic, n := m.pick()
	at := m.find(topic, n)
	if at < 0 {
		at = len(m.order)
		m.order = append(m.order, &modelPartition{hw: -1, start: -1})
	}

	log := topic.Partitions[n]
	p := m.order[at]
	p.asking = asking{topic: topic, partition: n, offset: int64(log.HighWatermark()), epoch: int32(log.LeaderEpoch())}
	switch m.rng.IntN(10) {
	case 0:
		p.offset = m.rng.Int64N(p.offset + 3)
	case 1:
		p.epoch++
	case 2:
		p.lastEpoch = p.epoch + m.rng.Int32N(2)
	case 3:
		p.maxBytes = m.rng.Int32N(3) - 1
	}
	m.moved = append(m.moved, p)
}

func (m *sessionModel) nextRequest() *kmsg.FetchRequest {
	var forgotten []kmsg.FetchRequestForgottenTopic
	if at := m.rng.IntN(8 * len(m.order)); at < len(m.order) && at != m.find(m.stable, 0) {
		p := m.order[at]
		forgotten = append(forgotten, kmsg.FetchRequestForgottenTopic{Topic: p.topic.Name, TopicID: p.topic.ID, Partitions: []int32{p.partition}})
		m.order = slices.Delete(m.order, at, at+1)
	} else if m.rng.IntN(2) == 0 {
		m.changeSession()
	}

	var asks []asking
	for _, p := range m.order {
		if slices.Contains(m.moved, p) {
			asks = append(asks, p.asking)
		}
	}
	m.moved = nil
	req := fetchOf(asks...)
	req.Version = m.version
	req.SessionID = m.id
	req.SessionEpoch = m.epoch
	req.ForgottenTopics = forgotten
	req.IsolationLevel = m.isolation
	req.MaxWaitMillis = m.rng.Int32N(3) * 700
	if m.rng.IntN(4) == 0 {
		req.MaxBytes = m.rng.Int32N(300)
	}
	return req
}

// readEverything repeats a request for all partitions, without a session and without waiting.
func (m *sessionModel) readEverything(req *kmsg.FetchRequest) []kmsg.FetchResponseTopicPartition {
	var asks []asking
	for _, p := range m.order {
		asks = append(asks, p.asking)
	}
	full := fetchOf(asks...)
	full.IsolationLevel = req.IsolationLevel
	full.MaxBytes = req.MaxBytes
	m.checkIdleReads(full)
	return flatFetch(ask[*kmsg.FetchResponse](m.other, full, m.version))
}

// checkIdleReads keeps the model independent of fetchOp.idle, which a fetch without a session uses too.
func (m *sessionModel) checkIdleReads(req *kmsg.FetchRequest) {
	b := m.r.broker
	op := &fetchOp{b: b, r: &Request{Version: m.version, Body: req}, iso: engine.Isolation(req.IsolationLevel)}
	for _, part := range partsOf(req) {
		topic, err := b.topic(part.topic, part.id, m.version >= 13)
		got := fetchResult{part: part}
		if err != nil || !op.readIdle(&got, topic) {
			continue
		}

		want := fetchResult{part: part, topic: topic}
		if err := op.readPartition(&want, topic, 1<<20, true); err != nil || !reflect.DeepEqual(got, want) {
			m.t.Fatalf("%+v is idle with %+v, but a read gives %+v, %v", part, got, want, err)
		}
	}
}

func endsTheWait(p kmsg.FetchResponseTopicPartition) bool {
	result := fetchResult{code: p.ErrorCode}
	return len(p.RecordBatches) > batch.HeaderSize || (p.ErrorCode != 0 && !result.unknown())
}

// expect applies a full read to the model, and returns what an incremental response has of it.
func (m *sessionModel) expect(all []kmsg.FetchResponseTopicPartition) (want []kmsg.FetchResponseTopicPartition) {
	var idle, served []*modelPartition
	for i, got := range all {
		p := m.order[i]
		hasRecords := len(got.RecordBatches) > 0
		failed := got.ErrorCode != 0 || got.DivergingEpoch.Epoch >= 0
		if hasRecords || failed || got.HighWatermark != p.hw || got.LogStartOffset != p.start {
			want = append(want, got)
		}
		p.hw = got.HighWatermark
		p.start = got.LogStartOffset

		if hasRecords {
			served = append(served, p)
		} else {
			idle = append(idle, p)
		}
		if (hasRecords || failed) && m.rng.IntN(4) > 0 { // The client catches up.
			p.asking = asking{topic: p.topic, partition: p.partition, offset: int64(p.topic.Partitions[p.partition].HighWatermark())}
			m.moved = append(m.moved, p)
		}
	}
	m.order = append(idle, served...)
	return want
}

func (m *sessionModel) step(n int) {
	for m.rng.IntN(3) == 0 {
		m.changeBroker()
	}
	if m.rng.IntN(10) == 0 {
		time.Sleep(2 * watchLinger)
	}

	req := m.nextRequest()
	m.c.send(req)
	m.epoch++
	synctest.Wait()
	wakes := true
	for m.r.hasParkedFetch() && m.rng.IntN(5) > 0 {
		wakes = m.changeBroker() && wakes
		synctest.Wait()
	}

	all := m.readEverything(req)
	if wakes && m.r.hasParkedFetch() && slices.ContainsFunc(all, endsTheWait) {
		m.t.Fatalf("step %d: the fetch still waits, although a full read gives %+v", n, all)
	}
	got := flatFetch(m.c.receive(req).(*kmsg.FetchResponse))
	if want := m.expect(all); !reflect.DeepEqual(got, want) {
		m.t.Fatalf("step %d:\ngot  %+v\nwant %+v", n, got, want)
	}
}

func TestSessionEqualsAFullRead(t *testing.T) {
	settings := map[string]string{
		"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found": "true",
	}
	for seed := range uint64(8) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			pollRig(t, settings, func(t *testing.T, r *rig) {
				m := &sessionModel{
					session: session{c: r.dial(), version: []int16{12, 17}[seed%2]}, isolation: int8(seed / 2 % 2),
					t: t, r: r, rng: rand.New(rand.NewPCG(seed, 0)), other: r.dial(), openTxn: map[*engine.Partition]kafkaproto.ProducerID{},
				}
				m.source, m.view = r.viewOf(modelPartitions)
				m.stable = r.create("stable", modelPartitions)
				r.create("a", modelPartitions)
				r.create("b", modelPartitions)
				m.order = []*modelPartition{{asking: asking{topic: m.stable}}}
				m.fetch(nil, m.order[0].asking)
				for n := range 400 {
					m.step(n)
				}
			})
		})
	}
}

// A session needs a pointer for each partition and fetch. A result for each would take 250 bytes.
func TestIdlePartitionsOfASessionAllocateLittle(t *testing.T) {
	const partitions, fetches = 300, 201
	r := newRig(t, rigOptions{quiet: true})
	// The counters cover the whole process, so the median excludes the fetches during which housekeeping or polling allocated.
	cost := func(c *tailingConsumer) (int64, int64) {
		var bytes, objects []int64
		var before, after runtime.MemStats
		for range fetches {
			runtime.ReadMemStats(&before)
			c.deliverOne()
			runtime.ReadMemStats(&after)
			bytes = append(bytes, int64(after.TotalAlloc-before.TotalAlloc))
			objects = append(objects, int64(after.Mallocs-before.Mallocs))
		}

		slices.Sort(bytes)
		slices.Sort(objects)
		return bytes[fetches/2], objects[fetches/2]
	}

	oneBytes, oneObjects := cost(newTailingConsumer(r, 1, 1))
	bytes, objects := cost(newTailingConsumer(r, 1, partitions))
	if bytes-oneBytes > 64*partitions || objects-oneObjects > partitions/10 {
		t.Errorf("a fetch allocates %d bytes in %d objects, and %d in %d for one partition", bytes, objects, oneBytes, oneObjects)
	}
}

// awaitNothing sends an incremental fetch that waits in vain, and returns its watch and the number of watched partitions.
func (s *session) awaitNothing(r *rig) (*fetchWatch, int) {
	req := fetchOf()
	req.Version = s.version
	req.SessionID = s.id
	req.SessionEpoch = s.epoch
	req.MaxWaitMillis = 100
	s.c.send(req)
	s.epoch++
	_, op := r.parkedFetch()
	s.c.receive(req)
	synctest.Wait()

	idle := &op.fc.session.watch // its timer releases the watch
	idle.mu.Lock()
	defer idle.mu.Unlock()
	return op.watch, len(op.watch.partitions)
}

func TestSessionWatchesOnlyWhileItIsUsed(t *testing.T) {
	for name, leave := range map[string]func(*session){
		"abandoned": func(*session) { time.Sleep(watchLinger) },
		"closed": func(s *session) {
			s.epoch = -1
			s.fetch(nil)
		},
	} {
		t.Run(name, func(t *testing.T) {
			pollRig(t, nil, func(t *testing.T, r *rig) {
				s := &session{c: r.dial(), version: 17}
				s.fetch(nil, asking{topic: r.create("t", 1)})
				watch, _ := s.awaitNothing(r)
				if again, watched := s.awaitNothing(r); again != watch || watched != 1 {
					t.Error("the session does not keep its watch between two fetches")
				}

				leave(s)
				synctest.Wait()
				if len(watch.partitions) != 0 {
					t.Error("the partition is still watched")
				}

				partition := weak.Make(r.topic("t").Partitions[0])
				r.delete("t")
				time.Sleep(2 * time.Minute)
				runtime.GC()
				if partition.Value() != nil {
					t.Error("the deleted partition is still in memory")
				}
			})
		})
	}
}

func TestSessionReportsAnOfflineReplica(t *testing.T) {
	pollRig(t, nil, func(t *testing.T, r *rig) {
		s := &session{c: r.dial(), version: 17}
		s.fetch(nil, asking{topic: r.create("t", 1)})
		s.awaitNothing(r)

		r.broker.Engine.Close()
		got := flatFetch(s.fetch(nil))
		if len(got) != 1 {
			t.Fatalf("got %+v", got)
		}
		wantCode(t, "offline", got[0].ErrorCode, kerr.NotLeaderForPartition)
	})
}

func TestSessionIsWokenByARecreatedTopic(t *testing.T) {
	pollRig(t, nil, func(t *testing.T, r *rig) {
		s := &session{c: r.dial(), version: 12}
		s.fetch(nil, asking{topic: r.create("t", 1)})
		s.awaitNothing(r)
		r.delete("t")
		topic := r.create("t", 1)

		req := fetchOf()
		req.Version = s.version
		req.SessionID = s.id
		req.SessionEpoch = s.epoch
		req.MaxWaitMillis = 5000
		s.c.send(req)
		r.parkedFetch()
		began := time.Now()
		r.fill(topic, 0, 1, 10)
		wantNamed(t, "the new topic", s.c.wantWait("the new topic", req, began, 0), 0)
	})
}
