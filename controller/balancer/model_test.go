package balancer

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/placement"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/tier"
)

const gib = int64(1) << 30

// even checks that replicas, leaders and bytes are within a tenth of the mean, or one, on the brokers that
// keep data, and that others have none. Bytes are known to a hundredth.
func (w *world) even() {
	w.t.Helper()
	var brokers []kafkaproto.NodeID
	var count, lead, bytes []float64
	for _, n := range w.image.Nodes() {
		replicas, leaders := w.image.ReplicasOn(n.ID)
		if n.Draining || n.Fenced {
			if replicas > 0 {
				w.t.Errorf("%d replicas on broker %d, which is drained or lost", replicas, n.ID)
			}
			continue
		}
		sum := 0.0
		for t := range w.image.Topics() {
			for i, p := range t.Partitions {
				if _, ok := p.ReplicaOn(n.ID); ok {
					sum += float64(w.bytes[kafkaproto.PartitionID{Topic: t.ID, Partition: int32(i)}])
				}
			}
		}
		brokers, count, lead, bytes = append(brokers, n.ID), append(count, float64(replicas)), append(lead, float64(leaders)), append(bytes, sum)
	}
	for _, m := range []struct {
		name  string
		of    []float64
		slack float64
	}{{"replicas", count, 1}, {"leaders", lead, 1}, {"bytes", bytes, float64(placement.DefaultLimits().SmallBytes)}} {
		mean := 0.0
		for _, x := range m.of {
			mean += x / float64(len(m.of))
		}
		for i, x := range m.of {
			if far := max(x-mean, mean-x); far > max(mean*0.112, m.slack) {
				w.t.Errorf("broker %d has %v %s, the mean is %v", brokers[i], x, m.name, mean)
			}
		}
	}
}

// quiet lets the cluster work until nothing is decided any more, and checks that it stays so.
func (w *world) quiet(within int) {
	w.t.Helper()
	for range within / 60 {
		w.told = nil
		if w.run(60); len(w.told) == 0 {
			w.run(300)
			w.tell()
			return
		}
	}
	w.t.Fatalf("it does not end:\n%s", strings.Join(w.told, "\n"))
}

// TestLife: a broker joins, one is drained, one is lost; each time all is even soon, and quiet then.
func TestLife(t *testing.T) {
	w := newWorld(t, 1)
	w.do(meta.CreateTopics{Internal: true, Topics: []meta.NewTopic{{Name: meta.ConsumerOffsets, Partitions: 50, Replication: 3}}})
	w.run(40)
	w.join()
	w.join()
	w.quiet(600)
	if p := w.image.Topic(meta.ConsumerOffsets).Partitions[7]; len(p.Replicas) != 3 {
		t.Errorf("%s has replicas %v", meta.ConsumerOffsets, p.Replicas)
	}
	w.topic("orders", 60, 3, gib, gib/2, gib/3)
	w.quiet(600)
	w.even()
	w.join()
	w.quiet(1200)
	w.even()
	w.join()
	w.quiet(1200)
	w.even()
	if got := w.brokers[w.active].core.stored[5]; got < 10*gib || got > 30*gib {
		t.Errorf("%d bytes are known on the newest broker", got)
	}
	w.drain(2, true)
	w.quiet(1200)
	w.even()
	w.brokers[3].down = true
	w.run(300) // it may come back
	for _, text := range w.told {
		if strings.Contains(text, "->") {
			t.Errorf("moved while a broker is waited for: %s", text)
		}
	}
	w.active = 4 // whoever follows does not begin to wait anew
	w.run(400)
	w.quiet(1200)
	w.even()
}

// TestModel: brokers join, die, restart, are drained and taken back, controllers change, topics come and grow,
// in any order. No more moves at once than is allowed; left alone it ends, even, and is quiet.
func TestModel(t *testing.T) {
	for seed := range tier.Of(t, 12, 0).Seeds() {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 0))
			w := newWorld(t, 3+r.IntN(3))
			w.topic("first", int32(20+r.IntN(60)), 3, gib/4, gib/8)
			for range 5 + r.IntN(20) {
				w.happens(r)
				w.run(1 + r.IntN(90))
				w.bounded()
			}
			for id, b := range w.brokers {
				if b.down {
					w.restart(id)
				}
			}
			w.quiet(7200)
			w.even()
		})
	}
}

// happens does one thing to the cluster, such that two brokers of three partitions are not lost at once.
func (w *world) happens(r *rand.Rand) {
	id := kafkaproto.NodeID(1 + r.IntN(len(w.brokers)))
	b, n := w.brokers[id], w.image.Node(kafkaproto.NodeID(1+r.IntN(len(w.brokers))))
	down, drained := 0, 0
	for id, b := range w.brokers {
		if b.down {
			down++
		}
		if w.image.Node(id).Draining {
			drained++
		}
	}
	switch k := r.IntN(10); {
	case k == 0 && len(w.brokers) < 8:
		w.join()
	case k <= 2 && b.down:
		w.restart(id)
	case k <= 2 && down == 0:
		b.down = true
		for !w.up(w.active) {
			w.active = w.active%kafkaproto.NodeID(len(w.brokers)) + 1
		}
	case k == 3 && w.up(id):
		w.active = id
	case k == 4 && n.Draining:
		w.drain(n.ID, false)
	case k == 4 && len(w.brokers)-drained > 3:
		w.drain(n.ID, true)
	case k == 5:
		w.topic(fmt.Sprint("t", w.image.Version()), int32(1+r.IntN(30)), int16(1+r.IntN(3)), gib/int64(1+r.IntN(16)))
	case k == 6:
		for id := range w.bytes {
			w.bytes[id] += w.bytes[id] / 10
		}
	default:
		w.run(r.IntN(700))
	}
}

// bounded checks how many copies a broker receives at once. A repair and a drain may exceed the limit.
func (w *world) bounded() {
	w.t.Helper()
	receives := make(map[kafkaproto.NodeID]int)
	for t := range w.image.Topics() {
		for i, p := range t.Partitions {
			led := w.leader(kafkaproto.PartitionID{Topic: t.ID, Partition: int32(i)}) >= 0
			for _, id := range p.Adding() {
				if led && w.up(id) {
					receives[id]++
				}
			}
		}
	}

	for id, n := range receives {
		if n > placement.DefaultLimits().Moves+2 {
			w.t.Errorf("broker %d receives %d copies at once", id, n)
		}
	}
}
