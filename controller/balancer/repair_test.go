package balancer

import (
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/placement"
	"github.com/sluicelog/sluice/kafkaproto"
)

// runOnDisks lets time pass while the brokers that are up report disks of one size.
func (w *world) runOnDisks(seconds int, size int64) {
	w.t.Helper()
	sizes := make(map[kafkaproto.NodeID]int64)
	for id := range w.brokers {
		sizes[id] = size
	}

	for range seconds {
		for id, d := range w.disks(sizes) {
			if w.up(id) {
				w.brokers[w.active].core.takeDisk(w.now, id, d)
			}
		}
		w.run(1)
	}
}

func (w *world) replicasOn(id kafkaproto.NodeID) int {
	replicas, _ := w.image.ReplicasOn(id)
	return replicas
}

// The disks are 85 % full, so only a broker that joins after the loss gets replicas, also after all controllers have restarted.
func TestEqualBrokerReplacesALostOne(t *testing.T) {
	const size = 20 * gib
	w := newWorld(t, 4)
	w.topic("t", 68, 3, gib/3)
	w.runOnDisks(40, size)

	w.brokers[4].down = true
	w.runOnDisks(700, size)
	if left := w.brokers[w.active].core.unplaced; len(left) != 51 || w.replicasOn(4) != 51 {
		t.Fatalf("%d partitions lack space, and broker 4 has %d replicas", len(left), w.replicasOn(4))
	}

	w.join()
	w.runOnDisks(10, size)
	w.active = 2
	for _, b := range w.brokers {
		b.core = core{}
	}
	w.runOnDisks(900, size)
	if left := w.brokers[w.active].core.unplaced; len(left) > 0 || w.replicasOn(4) > 0 || w.replicasOn(5) != 51 {
		t.Errorf("%d partitions lack space:\n%s", len(left), strings.Join(w.told, "\n"))
	}
}

func TestNewControllerWaitsForTheDisks(t *testing.T) {
	w := newWorld(t, 4)
	w.measures = true
	w.topic("t", 4, 3, gib)
	w.drain(4, true)

	w.run(10)
	w.tell()
	w.run(10) // A broker that cannot measure its disk does not stop the balancer.
	if len(w.told) == 0 {
		t.Error("nothing moves")
	}
}

func TestStuckMovesBlockNoOther(t *testing.T) {
	w := newWorld(t, 3)
	w.topic("t", 12, 3, 20*gib)
	w.run(40)
	w.join()
	w.run(5)

	w.stuck = make(map[kafkaproto.PartitionID]bool)
	for _, p := range w.image.Cluster().Partitions {
		if p.Moving {
			w.stuck[p.ID] = true
		}
	}

	w.run(1200)
	if len(w.stuck) != 2 || w.replicasOn(4) < 8 {
		t.Errorf("%d moves are stuck, and broker 4 has %d replicas:\n%s", len(w.stuck), w.replicasOn(4), strings.Join(w.told, "\n"))
	}
}

// The previous controller, broker 1, is down when the next one first sees a move off it.
func TestMoveOffARestartedBrokerIsNotTakenForARepair(t *testing.T) {
	for _, wasLost := range []bool{false, true} {
		c := placement.Cluster{
			Brokers: []placement.Broker{{ID: 1, Fenced: true}, {ID: 2}},
			Partitions: []placement.Partition{
				{Replicas: []kafkaproto.NodeID{2}, Moving: true, Adding: []kafkaproto.NodeID{2}, Removing: []kafkaproto.NodeID{1}},
			},
		}
		running := copies(nil).describe(time.Time{}, &c, -1)
		if !c.Partitions[0].Automatic {
			t.Error("a repair is not taken over")
		}

		c.Brokers[0] = placement.Broker{ID: 1, Returned: wasLost}
		if running.describe(time.Time{}, &c, -1); c.Partitions[0].Automatic != wasLost {
			t.Errorf("lost %v: automatic %v", wasLost, c.Partitions[0].Automatic)
		}
	}
}

func TestOverdue(t *testing.T) {
	start := time.Unix(1e9, 0)
	r := runningCopy{since: start, queued: 1000}
	for _, c := range []struct {
		after   time.Duration
		written float64
		rate    int64
		want    bool
	}{
		{after: 5 * time.Minute, rate: 10},
		{after: 6 * time.Minute, rate: 10, want: true},
		{after: 59 * time.Second, written: 10, rate: 10},
		{after: time.Minute, written: 10, rate: 10, want: true},
		{after: time.Hour, rate: 0},
		{after: 2 * time.Minute, rate: -1, want: true},
	} {
		if got := r.overdue(start.Add(c.after), c.written, c.rate); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestOnlyALostBrokerCountsAsReturned(t *testing.T) {
	w := newWorld(t, 3)
	w.brokers[2].down = true
	w.run(600)
	w.brokers[3].down = true
	w.run(60)
	w.restart(2)
	w.restart(3)
	w.run(2)

	brokers := []placement.Broker{{ID: 2}, {ID: 3}}
	w.brokers[1].core.outages.describe(w.now, brokers)
	if !brokers[0].Returned || brokers[1].Returned {
		t.Errorf("%+v", brokers)
	}

	if w.brokers[1].core.outages.describe(w.now.Add(returnLasts), brokers); brokers[0].Returned {
		t.Error("the return never expires")
	}

	w.do(meta.UnregisterBroker{ID: 3})
	w.brokers[1].core.outages.see(w.now, w.image, time.Minute)
	if w.brokers[1].core.outages.describe(w.now, brokers); brokers[0].Returned {
		t.Error("broker 2 may fill its disk with the share of a removed broker")
	}
}

func TestBrokerThatOutlivedARemovedOneDoesNotCountAsReturned(t *testing.T) {
	w := newWorld(t, 3)
	w.brokers[2].down, w.brokers[3].down = true, true
	w.run(700)
	w.do(meta.UnregisterBroker{ID: 3})
	w.run(2)

	for _, want := range []bool{false, true} { // The second outage sees no removal.
		w.restart(2)
		w.run(2)

		brokers := []placement.Broker{{ID: 2}}
		if w.brokers[1].core.outages.describe(w.now, brokers); brokers[0].Returned != want {
			t.Errorf("want returned %v", want)
		}

		w.brokers[2].down = true
		w.run(700)
	}
}

// Below feature level 12, a client's list of replicas is recorded like the controller's own.
func TestFollowersAreReorderedUnlessReassigned(t *testing.T) {
	w := newWorld(t, 3)
	topic := meta.NewTopic{Name: "t", Partitions: -1, Replication: -1}
	var reassign meta.AlterPartitionReassignments
	for n := range int32(24) {
		replicas := [][]kafkaproto.NodeID{{1, 2, 3}, {2, 1, 3}, {3, 1, 2}}[n%3]
		topic.Assignment = append(topic.Assignment, meta.Assignment{Partition: n, Replicas: replicas})
		reassign.Partitions = append(reassign.Partitions, meta.ReassignPartition{
			Topic: "chosen", Partition: n, Replicas: []kafkaproto.NodeID{replicas[0], replicas[2], replicas[1]},
		})
	}

	chosen := topic
	chosen.Name = "chosen"
	w.do(meta.CreateTopics{Topics: []meta.NewTopic{topic, chosen}})
	w.do(reassign)
	w.run(120)

	w.tell("1s reordering the followers of 12 partitions, so that all brokers share those of a stopped one",
		"4s replicas, bytes and leaders are balanced")
	for _, p := range w.image.Topic("chosen").Partitions {
		if p.Version != 2 {
			t.Errorf("an operator's order has become %v", p.Target())
		}
	}
}
