package member

import (
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/goleak"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
	"github.com/sluicelog/sluice/replica/engine"
	"github.com/sluicelog/sluice/replica/liveness"
	"github.com/sluicelog/sluice/replica/transport"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var theID = kafkaproto.PartitionID{Topic: kafkaproto.TopicID{3, 1}}

// broker is store, engine, member and a transport over TCP on loopback.
type broker struct {
	t      *testing.T
	node   kafkaproto.NodeID
	store  *store.Store
	tcp    *transport.TCP
	member *Member
	engine *engine.Engine
	dead   bool
}

var logger = slog.New(slog.DiscardHandler)

func startBroker(t *testing.T, node kafkaproto.NodeID) *broker {
	t.Helper()
	b := &broker{t: t, node: node}
	fsys, incarnation := vfs.Memory(), uint64(time.Now().UnixNano())
	var err error
	if b.store, err = store.Open(store.Options{FS: fsys, Dir: "/data", Logger: logger, BootID: "boot"}); err != nil {
		t.Fatal(err)
	}
	b.tcp, err = transport.NewTCP(transport.Options{
		ClusterID: "cluster", Node: node, Incarnation: incarnation, Listen: "127.0.0.1:0",
		Secret: []byte("0123456789abcdef"), Clock: clock.System, Logger: logger,
	})
	if err != nil {
		t.Fatal(err)
	}
	b.member = New(Options{
		Self: node, Incarnation: incarnation, Clock: clock.System, Logger: logger, Random: rand.New(rand.NewPCG(uint64(node), 1)),
		FS: fsys, Dir: "/data", Transport: b.tcp,
	})
	b.engine = engine.New(engine.Options{
		Store: b.store, Clock: clock.System, Logger: logger, Self: node, Transport: b.tcp, Files: b.tcp,
		OnLeadership: b.member.Leadership,
	})
	b.member.Attach(b.engine)
	b.tcp.Start(b.member)
	b.member.Start()
	t.Cleanup(b.kill)
	return b
}

// kill ends the broker; to the others it looks like a process that is gone.
func (b *broker) kill() {
	if b.dead {
		return
	}
	b.dead = true
	if err := b.tcp.Close(); err != nil {
		b.t.Error(err)
	}
	b.member.Close()
	b.engine.Close()
	if err := b.store.Close(); err != nil {
		b.t.Error(err)
	}
}

func eventually(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for deadline := time.Now().Add(30 * time.Second); !ok(); {
		if time.Now().After(deadline) {
			t.Fatalf("never: %s", what)
		}
		time.Sleep(5 * time.Millisecond)
	}
}

func commit(t *testing.T, p *engine.Partition, value string) {
	t.Helper()
	bb := batch.NewBuilder(batch.BuilderOptions{})
	bb.Add(batch.Record{Timestamp: 1, Value: []byte(value)})
	b, err := bb.Build()
	if err != nil {
		t.Fatal(err)
	}
	a, err := p.Append(b, engine.AppendOptions{})
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan error, 1)
	p.WhenCommitted(a.End, func(err error) { done <- err })
	if err := <-done; err != nil {
		t.Fatal(err)
	}
}

// TestOnlyControllerLeavesFailedLink checks that coordinators stay where they are. Their logs are urgent groups like the
// metadata log, but would return to the preferred leader after each transfer.
func TestOnlyControllerLeavesFailedLink(t *testing.T) {
	brokers := []*broker{startBroker(t, 1), startBroker(t, 2)}
	replicas := []engine.Replica{{ID: 1, Node: 1}, {ID: 2, Node: 2}}
	coordinator, metadata := theID, kafkaproto.PartitionID{Topic: theID.Topic, Partition: 1}
	for i, b := range brokers {
		other := brokers[1-i]
		b.member.SetPeers(map[kafkaproto.NodeID]transport.Peer{other.node: {Addr: other.tcp.Addr().String()}})
		b.engine.SetLeaderRebalance(false)
	}
	// open returns the broker that leads the new group and the one that follows.
	open := func(id kafkaproto.PartitionID) (leader, follower *broker) {
		for _, b := range brokers {
			if err := b.engine.Open(engine.Spec{ID: id, TP: kafkaproto.TopicPartition{Topic: "internal", Partition: id.Partition},
				Config: store.Config{Strict: true, Internal: true}, Replicas: replicas, Managed: id == metadata}); err != nil {
				t.Fatal(err)
			}
		}
		eventually(t, "both know the leader", func() bool {
			leader, follower = brokers[0], brokers[1]
			if !leader.engine.ByID(id).Leadership().Ready {
				leader, follower = follower, leader
			}
			lead, ok := follower.member.Leader(id)
			return ok && lead.Node == leader.node
		})
		return leader, follower
	}
	transfer := func(id kafkaproto.PartitionID, from, to *broker) {
		from.member.mu.Lock()
		defer from.member.mu.Unlock()
		from.member.handOn(&liveness.Output{Transfers: []liveness.Transfer{{Group: id, To: []kafkaproto.NodeID{to.node}}}})
	}

	from, to := open(metadata)
	if to.member.Leads(from.node) {
		t.Error("the metadata log counts as a partition that clients need")
	}
	leader, follower := open(coordinator)
	eventually(t, "clients need the coordinator's broker", func() bool { return follower.member.Leads(leader.node) })
	transfer(coordinator, leader, follower)
	commit(t, leader.engine.ByID(coordinator), "a leader in a transfer would reject this")
	eventually(t, "the controller has moved", func() bool {
		transfer(metadata, from, to)
		return to.engine.ByID(metadata).Leadership().Leading
	})
}

// TestThreeBrokers: a partition on three brokers over real connections. All know who leads; when that
// broker dies the others agree on the next one, and what was acknowledged is there.
func TestThreeBrokers(t *testing.T) {
	brokers := []*broker{startBroker(t, 1), startBroker(t, 2), startBroker(t, 3)}
	peers := map[kafkaproto.NodeID]transport.Peer{}
	var replicas []engine.Replica
	for _, b := range brokers {
		peers[b.node] = transport.Peer{Addr: b.tcp.Addr().String()}
		replicas = append(replicas, engine.Replica{ID: uint64(b.node), Node: b.node})
	}
	for _, b := range brokers {
		others := map[kafkaproto.NodeID]transport.Peer{}
		for n, p := range peers {
			if n != b.node {
				others[n] = p
			}
		}
		b.member.SetPeers(others)
	}
	for _, b := range brokers {
		if err := b.engine.Open(engine.Spec{ID: theID, TP: kafkaproto.TopicPartition{Topic: "orders"},
			Config: store.Config{Strict: true}, Replicas: replicas}); err != nil {
			t.Fatal(err)
		}
	}
	leaderIs := func(want kafkaproto.NodeID, among ...*broker) bool {
		for _, b := range among {
			if lead, ok := b.member.Leader(theID); !ok || lead.Node != want {
				return false
			}
		}
		return true
	}
	eventually(t, "all know that 1 leads, and admit clients", func() bool {
		return leaderIs(1, brokers...) && brokers[0].member.Admitted() && brokers[1].member.Admitted() && brokers[2].member.Admitted()
	})
	for i := range 50 {
		commit(t, brokers[0].engine.Get("orders", 0), fmt.Sprint("value ", i))
	}
	for _, x := range [][3]kafkaproto.NodeID{{3, 1, 2}, {2, 2, 1}} { // who asks, whom, who is to lead
		asker, from, to := brokers[x[0]-1], x[1], x[2]
		all := []engine.Election{{Partition: theID, To: to}, {Partition: kafkaproto.PartitionID{Partition: 7}, To: to}}
		errs := asker.member.Elect(from, all)
		if errs[0] != nil || !errors.Is(errs[1], kerr.NotLeaderForPartition) {
			t.Errorf("%d asks %d to hand over to %d: %v", x[0], from, to, errs)
		}
		eventually(t, "all know that it leads", func() bool { return leaderIs(to, brokers...) })
	}
	eventually(t, "the group is quiet", func() bool {
		return brokers[0].engine.Active()+brokers[1].engine.Active()+brokers[2].engine.Active() == 0
	})
	began := time.Now()
	brokers[0].kill()
	var next *engine.Partition
	eventually(t, "another one leads", func() bool {
		for _, b := range brokers[1:] {
			if p := b.engine.Get("orders", 0); p != nil && p.Leadership().Ready {
				next = p
			}
		}
		return next != nil
	})
	t.Logf("led again after %s", time.Since(began))
	if next.HighWatermark() != 50 {
		t.Errorf("the next leader shows %d records", next.HighWatermark())
	}
	commit(t, next, "after the failover")
	lead := next.Leadership().Leader
	eventually(t, "both know", func() bool { return leaderIs(lead, brokers[1:]...) })
	if brokers[1].member.Up(1) || !brokers[1].member.Quorum() {
		t.Error("the dead broker is up, or the majority is not known")
	}
}
