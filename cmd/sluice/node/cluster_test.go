package node

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/isolate"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
)

// several are brokers of one cluster in this process, nodes 1 to n.
type several struct {
	t        *testing.T
	settings map[string]string
	dirs     []string
	peers    []string // host:port
	clients  []string
	nodes    []*Node // nil: it does not run
	disk     vfs.FS  // of those that start; nil: the machine's
}

func startSeveral(t *testing.T, n int, settings map[string]string) *several {
	t.Helper()
	s := &several{t: t, settings: settings}
	for range n {
		s.add()
	}
	var wg sync.WaitGroup
	for i := range n {
		wg.Go(func() { s.start(i) })
	}
	wg.Wait()
	t.Cleanup(func() {
		for i := range s.nodes {
			wg.Go(func() { s.stop(i) })
		}
		wg.Wait()
	})
	if t.Failed() {
		t.FailNow()
	}
	return s
}

// add makes a place for one more; start starts it.
func (s *several) add() int {
	free := freePorts(s.t, 2)
	s.peers = append(s.peers, fmt.Sprint("127.0.0.1:", free[0]))
	s.clients = append(s.clients, fmt.Sprint("127.0.0.1:", free[1]))
	s.dirs = append(s.dirs, s.t.TempDir())
	s.nodes = append(s.nodes, nil)
	return len(s.nodes) - 1
}

func (s *several) start(i int) {
	s.t.Helper()
	n, err := s.tryStart(i)
	if err != nil {
		s.t.Errorf("start broker %d: %v", i+1, err)
		return
	}
	s.nodes[i] = n
}

func (s *several) tryStart(i int) (*Node, error) {
	s.t.Helper()
	values := map[string]string{
		"node.id": fmt.Sprint(i + 1), "sluice.http.listeners": "", "sluice.peer.listener": s.peers[i],
		"listeners":    "PLAINTEXT://" + s.clients[i],
		"sluice.seeds": strings.Join(s.peers[:min(3, len(s.peers))], ","),
	}
	for k, v := range s.settings {
		values[k] = v
	}
	return startOn(s.t, s.disk, s.dirs[i], isolate.Log(s.t), values)
}

func (s *several) stop(i int) {
	if n := s.nodes[i]; n != nil {
		s.nodes[i] = nil
		stop(s.t, n)
	}
}

// patience is how long tests wait for what must come: on a machine that has much else to do it takes its time.
const patience = 3 * time.Minute

// until waits for what the metadata of a broker that runs show.
func (s *several) until(what string, ok func(img *meta.Image) bool) {
	s.t.Helper()
	for deadline := time.Now().Add(patience); ; time.Sleep(20 * time.Millisecond) {
		for _, n := range s.nodes {
			if n == nil {
				continue
			}
			if ok(n.controller.Image()) {
				return
			}
			break
		}
		if time.Now().After(deadline) {
			for _, n := range s.nodes {
				if n != nil {
					for t := range n.controller.Image().Topics() {
						s.t.Logf("broker %d: %s: %+v", n.controller.NodeID(), t.Name, t.Partitions)
					}
				}
			}
			s.t.Fatalf("never: %s", what)
		}
	}
}

// TestStopAndFence: the cluster is told of a broker that stops, fences it when it stays away, and takes it
// back when it starts again.
func TestStopAndFence(t *testing.T) {
	isolated(t, func(t *testing.T) {
		s := startSeveral(t, 3, map[string]string{"broker.session.timeout.ms": "1500"})
		const last = kafkaproto.NodeID(3)
		state := func(stopping, fenced bool) func(img *meta.Image) bool {
			return func(img *meta.Image) bool {
				n := img.Node(last)
				return n != nil && n.Stopping == stopping && n.Fenced == fenced
			}
		}
		s.until("all are there", state(false, false))
		s.stop(2)
		if n := s.nodes[0].controller.Image().Node(last); !n.Stopping {
			t.Error("the cluster was not told that it stops")
		}
		s.until("it is fenced", state(true, true))
		s.start(2)
		s.until("it is back", state(false, false))
	})
}

// TestWhoIsLeftNamesAll: a broker that has lost sight of the majority sends its clients to the others all
// the same.
func TestWhoIsLeftNamesAll(t *testing.T) {
	isolated(t, func(t *testing.T) {
		s := startSeveral(t, 3, nil)
		s.until("all are there", func(img *meta.Image) bool { return img.Node(3) != nil })
		shown := func() int {
			cl, err := kgo.NewClient(kafkaDialer(), kgo.SeedBrokers(s.nodes[0].Addrs()["PLAINTEXT"].String()))
			if err != nil {
				t.Fatal(err)
			}
			defer cl.Close()
			m, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), cl)
			if err != nil {
				t.Fatal(err)
			}
			return len(m.Brokers)
		}
		// The others find out soon, not at once.
		wantShown := func(when string, n int) {
			t.Helper()
			s.until(fmt.Sprint(n, " brokers are shown ", when), func(*meta.Image) bool { return shown() == n })
		}
		wantShown("when all live", 3)
		s.stop(2)
		wantShown("when one is away", 2)
		s.stop(1)
		wantShown("by the last one", 3)
	})
}

// client connects to all brokers that run.
func (s *several) client(opts ...kgo.Opt) *kgo.Client {
	s.t.Helper()
	c, err := kgo.NewClient(append(opts, kafkaDialer(), kgo.SeedBrokers(s.clients...), kgo.MetadataMinAge(100*time.Millisecond))...)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(c.Close)
	return c
}

// TestJoinAndLose: a broker that joins gets its share, the replicas of one that is lost are made anew, and all
// records are there.
func TestJoinAndLose(t *testing.T) {
	isolated(t, func(t *testing.T) {
		s := startSeveral(t, 3, map[string]string{
			// A broker that is only slow is not lost: what moves then would have to move back.
			"broker.session.timeout.ms": "5000", "sluice.balancer.lost.after.ms": "500", "offsets.topic.num.partitions": "1",
		})
		res, err := quorum.Call[meta.CreateTopicsResult](s.nodes[0].controller, meta.CreateTopics{
			Topics: []meta.NewTopic{{Name: "t", Partitions: 8, Replication: 3}},
		})
		if err != nil || res.Topics[0].Err != nil {
			t.Fatal(err, res)
		}
		const records = 400
		c := s.client(kgo.DefaultProduceTopic("t"), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
		for n := range records {
			c.Produce(t.Context(), kgo.StringRecord(fmt.Sprint(n)), func(_ *kgo.Record, err error) {
				if err != nil {
					t.Error(err)
				}
			})
		}
		if err := c.Flush(t.Context()); err != nil {
			t.Fatal(err)
		}
		// shared tells whether each of the brokers keeps so many replicas, and nothing moves.
		shared := func(want ...int) func(img *meta.Image) bool {
			return func(img *meta.Image) bool {
				for i, replicas := range want {
					if got, _ := img.ReplicasOn(kafkaproto.NodeID(i + 1)); got != replicas {
						return false
					}
				}
				for _, p := range img.Topic("t").Partitions {
					if !p.Settled() {
						return false
					}
				}
				return true
			}
		}
		s.start(s.add())
		s.until("the new broker has its share", shared(6, 6, 6, 6))
		s.stop(1)
		s.until("there are three replicas of all again", shared(8, 0, 8, 8))

		r := s.client(kgo.ConsumeTopics("t"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
		got := map[string]bool{}
		for len(got) < records && t.Context().Err() == nil {
			r.PollFetches(t.Context()).EachRecord(func(r *kgo.Record) { got[string(r.Value)] = true })
		}

		// The lost one comes back: what it had is of no use any more, and it gets a share again.
		s.start(1)
		s.until("nothing is left on its disk that is no replica", func(*meta.Image) bool {
			return !slices.ContainsFunc(s.nodes[1].store.Logs(), func(l *store.Log) bool { return s.nodes[1].engine.ByID(l.ID()) == nil })
		})
		s.until("it has a share again", shared(6, 6, 6, 6))
	})
}
