package balancer

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
)

// world is a cluster in which leaders do what they are told: real metadata, invented brokers, a second for
// each step.
type world struct {
	t     testing.TB
	image *meta.Image
	env   meta.Env
	now   time.Time
	start time.Time

	brokers map[kafkaproto.NodeID]*broker
	active  kafkaproto.NodeID // the active controller
	bytes   map[kafkaproto.PartitionID]int64
	leaders map[kafkaproto.PartitionID]kafkaproto.NodeID
	copied  map[kafkaproto.PartitionID]int64 // of a move that is under way
	told    []string
	enabled bool
	// measures means that the brokers report their disks. stuck holds the partitions whose copies never end.
	measures bool
	stuck    map[kafkaproto.PartitionID]bool

	tick    time.Duration // between two steps
	traffic bool
	window  time.Duration
	reading map[kafkaproto.PartitionID]int64 // bytes per second
	served  map[kafkaproto.PartitionID]int64 // bytes so far
}

// broker is one that may be the active controller.
type broker struct {
	down        bool
	incarnation uint64
	core        core
	teller      teller
}

const copyRate = 200 << 20 // bytes a second of each move

func newWorld(t testing.TB, brokers int) *world {
	t.Helper()
	s, _, err := config.NewStatic()
	if err != nil {
		t.Fatal(err)
	}
	w := &world{t: t, image: meta.Empty(), env: meta.Env{Static: s, Node: 1}, now: time.Unix(1e9, 0), active: 1, enabled: true,
		brokers: map[kafkaproto.NodeID]*broker{}, bytes: map[kafkaproto.PartitionID]int64{},
		leaders: map[kafkaproto.PartitionID]kafkaproto.NodeID{}, copied: map[kafkaproto.PartitionID]int64{}}
	w.start = w.now
	w.tick = lookEvery
	w.traffic = true
	w.window = 30 * time.Minute
	w.reading = map[kafkaproto.PartitionID]int64{}
	w.served = map[kafkaproto.PartitionID]int64{}
	w.do(meta.InitCluster{ClusterID: "4L6g3nShT-eMCtK--X86sw"})
	for range brokers {
		w.join()
	}
	return w
}

// join adds a broker.
func (w *world) join() kafkaproto.NodeID {
	id := kafkaproto.NodeID(len(w.brokers) + 1)
	w.brokers[id] = &broker{}
	w.restart(id)
	return id
}

// restart registers a broker anew.
func (w *world) restart(n kafkaproto.NodeID) {
	b := w.brokers[n]
	*b = broker{incarnation: b.incarnation + 1, teller: teller{to: -1}}
	w.do(meta.RegisterBroker{ID: n, Directory: fmt.Sprint("dir", n), Incarnation: b.incarnation})
}

func (w *world) do(cmd meta.Command) meta.Result {
	w.t.Helper()
	records, res, err := w.image.Execute(cmd, w.env)
	if err != nil {
		w.t.Fatalf("%T: %v", cmd, err)
	}
	if w.image, err = w.image.Apply(records...); err != nil {
		w.t.Fatalf("%T: %v", cmd, err)
	}
	return res
}

// drain sets a broker's setting.
func (w *world) drain(n kafkaproto.NodeID, on bool) {
	w.t.Helper()
	value := fmt.Sprint(on)
	w.do(meta.AlterConfigs{Resources: []meta.AlterResource{{Type: meta.ResourceBroker, Name: fmt.Sprint(n),
		Ops: []meta.AlterOp{{Name: config.DrainKey, Value: &value}}}}})
}

// topic makes one whose partitions have so many bytes.
func (w *world) topic(name string, partitions int32, replication int16, bytes ...int64) {
	w.t.Helper()
	res := w.do(meta.CreateTopics{Topics: []meta.NewTopic{{Name: name, Partitions: partitions, Replication: replication}}})
	if err := res.(meta.CreateTopicsResult).Topics[0].Err; err != nil {
		w.t.Fatal(err)
	}
	for n := range partitions {
		w.bytes[kafkaproto.PartitionID{Topic: w.image.Topic(name).ID, Partition: n}] = bytes[int(n)%len(bytes)]
	}
}

func (w *world) up(n kafkaproto.NodeID) bool { return w.brokers[n] != nil && !w.brokers[n].down }

func (w *world) leader(id kafkaproto.PartitionID) kafkaproto.NodeID {
	if n, ok := w.leaders[id]; ok && w.up(n) {
		return n
	}
	return -1
}

// run lets seconds pass.
func (w *world) run(seconds int) {
	w.t.Helper()
	for range time.Duration(seconds) * time.Second / w.tick {
		w.now = w.now.Add(w.tick)
		for id, rate := range w.reading {
			w.served[id] += rate * int64(w.tick.Seconds())
		}
		w.lead()
		w.tellLoads()
		w.decide()
	}
}

// lead elects leaders, and has them copy and report.
func (w *world) lead() {
	w.t.Helper()
	for t := range w.image.Topics() {
		for n, p := range t.Partitions {
			id := kafkaproto.PartitionID{Topic: t.ID, Partition: int32(n)}
			var able []kafkaproto.NodeID
			voters, adding := 0, false
			for _, r := range p.Replicas {
				switch r.State {
				case meta.ReplicaActive, meta.ReplicaRemoving:
					voters++
					if w.up(r.Node) {
						able = append(able, r.Node)
					}
				case meta.ReplicaAdding:
					adding = true
				}
			}
			if 2*len(able) <= voters {
				delete(w.leaders, id)
				continue
			}
			if !slices.Contains(able, w.leaders[id]) {
				w.leaders[id] = able[0]
			}
			if p.Settled() {
				delete(w.copied, id)
				continue
			}
			w.copied[id] += copyRate
			if adding && (w.copied[id] < w.bytes[id] || w.stuck[id]) {
				continue
			}
			w.place(id, p)
		}
	}
}

// place ends a move when all to whom it goes are there.
func (w *world) place(id kafkaproto.PartitionID, p meta.Partition) {
	w.t.Helper()
	var voters []uint64
	for _, r := range p.Replicas {
		if r.State == meta.ReplicaAdding && !w.up(r.Node) {
			return
		}
		if r.State.Wanted() {
			voters = append(voters, r.ID)
		}
	}
	w.do(meta.CompleteReassignment{Partition: id, Version: p.Version, Leader: voters[0], Voters: voters})
}

func (w *world) tellLoads() {
	w.t.Helper()
	for n := range w.image.Nodes() {
		id := w.image.Nodes()[n].ID
		b := w.brokers[id]
		if b.down || !b.teller.due(w.now, w.active) {
			continue
		}
		for _, body := range b.teller.report(w.now, w.active, func(yield func(kafkaproto.PartitionID, Usage) bool) {
			for p, leader := range w.leaders {
				if leader == id && !yield(p, Usage{Bytes: w.bytes[p], Read: w.served[p]}) {
					return
				}
			}
		}) {
			if answer, err := w.brokers[w.active].core.loads.take(id, body); err != nil || answer[0] != answerKnown {
				b.teller.again()
			}
		}
	}
}

// decide lets all brokers look, and does what the active one says.
func (w *world) decide() {
	w.t.Helper()
	for id, b := range w.brokers {
		if b.down {
			continue
		}
		out := b.core.step(w.now, sight{image: w.image, active: id == w.active, up: w.up, leader: w.leader,
			session: 9 * time.Second, lostAfter: 10 * time.Minute, balance: w.enabled, env: w.env,
			traffic: w.traffic, window: w.window, minFree: 0.2, throttle: copyRate, disks: w.measures})
		for _, d := range out {
			for _, text := range d.texts {
				w.told = append(w.told, fmt.Sprintf("%s %s", w.now.Sub(w.start), text))
			}
			if d.command == nil {
				continue
			}
			if res, ok := w.do(d.command).(meta.PartitionsReassigned); ok {
				for _, r := range res.Partitions {
					if r.Err != nil {
						w.t.Fatalf("%s-%d: %v", r.Topic, r.Partition, r.Err)
					}
				}
			}
		}
	}
}

// tell checks what was decided since the last time, and when.
func (w *world) tell(want ...string) {
	w.t.Helper()
	if got := strings.Join(w.told, "\n"); got != strings.Join(want, "\n") {
		w.t.Errorf("decided\n%s\nwant\n%s", got, strings.Join(want, "\n"))
	}
	w.told = nil
}

// TestFence: a broker that is silent for the session timeout is fenced, once, and let back when it lives.
func TestFence(t *testing.T) {
	w := newWorld(t, 3)
	w.enabled = false
	w.run(5)
	w.brokers[2].down = true
	w.run(8)
	w.brokers[2].down = false // it was away for less
	w.run(2)
	w.brokers[2].down, w.brokers[3].down = true, true
	w.tell()
	w.run(20)
	w.tell("24s broker 2 sent no heartbeat for 9s: it is fenced", "24s broker 3 sent no heartbeat for 9s: it is fenced")
	w.brokers[2].down = false
	w.restart(3)
	w.brokers[3].down = true // it has registered, was not heard of yet, and has the whole time to be so
	w.run(8)
	w.brokers[3].down = false
	w.run(5)
	w.tell("36s broker 2 is back")
}

// TestFenceAnew: a controller that has just become active gives everybody the whole time, and so does one
// that stood still itself.
func TestFenceAnew(t *testing.T) {
	w := newWorld(t, 3)
	w.enabled = false
	w.brokers[2].down, w.active = true, 4
	w.brokers[4] = &broker{down: true}
	w.run(100)
	w.active = 1
	w.run(9)
	w.tell()
	w.now = w.now.Add(time.Hour)
	w.decide()
	w.tell()
	w.run(1)
	w.tell("1h1m50s broker 2 sent no heartbeat for 9s: it is fenced")
}

// TestLostInTime: what a lost broker had is made anew as soon as it counts as lost.
func TestLostInTime(t *testing.T) {
	w := newWorld(t, 4)
	w.topic("t", 1, 3, 1<<20)
	w.run(100)
	w.told = nil
	w.brokers[w.image.Topic("t").Partitions[0].Replicas[2].Node].down = true
	w.run(9 + 600)
	if slices.ContainsFunc(w.told, func(s string) bool { return strings.HasSuffix(s, "is lost") }) {
		t.Errorf("too early: %q", w.told)
	}
	if w.run(2); !slices.ContainsFunc(w.told, func(s string) bool { return strings.HasSuffix(s, "is lost") }) {
		t.Errorf("not yet: %q", w.told)
	}
}
