package node

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/raftdata"
	"github.com/sluicelog/sluice/replica/engine"
	"github.com/sluicelog/sluice/replica/transport"
)

const sharedSecret = "what brokers share"

// tap passes connections on and keeps what came from who dialled.
type tap struct {
	net.Listener
	to string

	mu   sync.Mutex
	sent []*bytes.Buffer
}

func newTap(t *testing.T, to string) *tap {
	t.Helper()
	l, err := listenLoopback()
	if err != nil {
		t.Fatal(err)
	}
	x := &tap{Listener: l, to: to}
	var all sync.WaitGroup
	all.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			all.Go(func() { x.pass(c) })
		}
	})
	t.Cleanup(func() {
		_ = l.Close()
		all.Wait()
	})
	return x
}

func (x *tap) pass(c net.Conn) {
	defer c.Close()
	up, err := dialTCP(x.to)
	if err != nil {
		return
	}
	defer up.Close()
	kept := &bytes.Buffer{}
	x.mu.Lock()
	x.sent = append(x.sent, kept)
	x.mu.Unlock()
	go func() {
		_, _ = io.Copy(c, up)
		_ = c.Close()
	}()
	var b [4096]byte
	for {
		n, err := c.Read(b[:])
		x.mu.Lock()
		kept.Write(b[:n])
		x.mu.Unlock()
		if _, werr := up.Write(b[:n]); err != nil || werr != nil {
			return
		}
	}
}

func (x *tap) recorded() [][]byte {
	x.mu.Lock()
	defer x.mu.Unlock()
	var all [][]byte
	for _, b := range x.sent {
		all = append(all, bytes.Clone(b.Bytes()))
	}
	return all
}

// deaf is the handler of who is not to be told anything.
type deaf struct{ transport.Handler }

func (deaf) PeerUp(kafkaproto.NodeID, uint64)                      {}
func (deaf) PeerDown(kafkaproto.NodeID, error)                     {}
func (deaf) Unreachable(kafkaproto.NodeID, kafkaproto.PartitionID) {}
func (deaf) Raft(_ kafkaproto.NodeID, m []transport.Message)       {}
func (deaf) Liveness(_ kafkaproto.NodeID, _ []byte)                {}

func intruder(t *testing.T, o transport.Options) *transport.TCP {
	t.Helper()
	o.Listen, o.Network = "127.0.0.1:0", testNetwork
	tr, err := transport.NewTCP(o)
	if err != nil {
		t.Fatal(err)
	}
	tr.Start(deaf{})
	t.Cleanup(func() { _ = tr.Close() })
	return tr
}

// brokersOf gives two brokers with a secret, the first of them behind a tap, and a topic on both.
func brokersOf(t *testing.T) ([]*Node, *tap) {
	t.Helper()
	free := freePorts(t, 4)
	x := newTap(t, fmt.Sprint("127.0.0.1:", free[0]))
	var files []string
	for i, port := range free[:2] {
		files = append(files, fmt.Sprintf("node.id=%d\nlisteners=PLAINTEXT://127.0.0.1:%d\nsluice.peer.listener=127.0.0.1:%d\n"+
			"sluice.seeds=%s,127.0.0.1:%d\nsluice.peer.secret.file=%s\n", i+1, free[2+i], port, x.Addr(), free[1],
			secretFile(t, sharedSecret)))
	}
	nodes, _ := fromFiles(t, files)
	replicate(t, nodes)
	for deadline := time.Now().Add(20 * time.Second); strings.Contains(remains(nodes[0]), "leader -1"); {
		if time.Now().After(deadline) {
			t.Fatal(remains(nodes[0]))
		}
		time.Sleep(5 * time.Millisecond)
	}
	return nodes, x
}

// remains is what no stranger may change: who the brokers are, and each log with its term.
func remains(n *Node) string {
	var all []string
	for _, o := range n.controller.Image().Nodes() {
		all = append(all, fmt.Sprintf("broker %d at %s", o.ID, o.Peer))
	}
	for _, p := range n.engine.All() {
		all = append(all, fmt.Sprintf("%s: leader %d, term %d, end %d", p.TP(), p.Leadership().Leader, p.LeaderEpoch(), p.LogEnd()))
	}
	slices.Sort(all)
	return strings.Join(all, "\n")
}

// attack tries all that a broker could do, and reports what was let pass.
func attack(t *testing.T, tr *transport.TCP, victim *Node) {
	t.Helper()
	const one = 1
	tr.SetPeers(map[kafkaproto.NodeID]transport.Peer{one: {Addr: victim.cluster.tcp.Addr().String()}})
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
	defer cancel()
	for _, p := range victim.engine.All() {
		for _, kind := range []raftdata.MessageType{raftdata.MsgVote, raftdata.MsgApp, raftdata.MsgHeartbeat, raftdata.MsgTimeoutNow} {
			tr.Send(one, transport.Message{Group: p.ID(), Raft: raftdata.Message{Type: kind, From: 2, To: 1, Term: 1000,
				Index: 1 << 40, LogTerm: 999, Context: []byte("CampaignTransfer")}})
		}
	}
	tr.SendLiveness(one, []byte("I lead everything"))
	for _, method := range []uint16{quorum.MethodCommand, quorum.MethodFound, quorum.MethodJoin} {
		if _, err := tr.Call(ctx, one, method, nil); !errors.Is(err, transport.ErrUnreachable) {
			t.Errorf("call %#x: %v", method, err)
		}
	}
	for _, method := range []uint16{quorum.MethodImage, engine.StreamSnapshot} {
		s, err := tr.OpenStream(ctx, one, method, make([]byte, 9))
		if err == nil {
			_, err = io.ReadAll(s)
			_ = s.Close()
		}
		if !errors.Is(err, transport.ErrUnreachable) {
			t.Errorf("stream %#x: %v", method, err)
		}
	}
}

// TestIntruders: who can merely reach the port of the brokers cannot vote, append, read or register, and who
// holds the secret without being a member can ask to join and nothing else.
func TestIntruders(t *testing.T) {
	isolated(t, func(t *testing.T) {
		nodes, x := brokersOf(t)
		victim, cluster := nodes[0], nodes[0].ClusterID()
		before := remains(victim)
		good := transport.Options{ClusterID: cluster, Node: 99, Incarnation: 1 << 62, Secret: []byte(sharedSecret)}
		for name, change := range map[string]func(*transport.Options){
			"no secret":             func(o *transport.Options) { o.Secret = nil },
			"another secret":        func(o *transport.Options) { o.Secret = []byte("what brokers shared") },
			"another cluster":       func(o *transport.Options) { o.ClusterID = "vMa1NH_aR7uLxn2P_m5z3w" },
			"no member":             func(*transport.Options) {},
			"another broker's name": func(o *transport.Options) { o.Node = 2 },
		} {
			t.Log(name)
			o := good
			change(&o)
			tr := intruder(t, o)
			attack(t, tr, victim)
			_ = tr.Close()
		}
		replay(t, x)
		joinAs(t, nodes)
		flood(t, victim)
		if after := remains(victim); after != before {
			t.Errorf("before\n%s\nafter\n%s", before, after)
		}
		if !t.Failed() {
			produce(t, nodes)
		}
	})
}

// replay sends what a broker has sent, handshakes and all.
func replay(t *testing.T, x *tap) {
	all := x.recorded()
	if len(all) < 4 {
		t.Fatalf("%d connections went through the tap", len(all))
	}
	for _, sent := range all {
		c, err := dialTCP(x.to)
		if err != nil {
			t.Fatal(err)
		}
		_, _ = c.Write(sent)
		_ = c.(interface{ CloseWrite() error }).CloseWrite()
		_ = c.SetReadDeadline(time.Now().Add(20 * time.Second))
		if _, err := io.Copy(io.Discard, c); errors.Is(err, os.ErrDeadlineExceeded) {
			t.Error("the connection stays open")
		}
		_ = c.Close()
	}
}

// joinAs asks to join with what is another broker's, and for more than to join.
func joinAs(t *testing.T, nodes []*Node) {
	at := nodes[0].cluster.tcp.Addr().String()
	holder := intruder(t, transport.Options{Node: transport.NoNode, Secret: []byte(sharedSecret)})
	fresh, _ := kafkaproto.NewTopicID(nil)
	second := nodes[0].controller.Image().Node(2)
	for _, c := range []struct {
		name   string
		method uint16
		body   map[string]any
		want   error
	}{
		{"a command", quorum.MethodCommand, nil, kerr.ClusterAuthorizationFailed},
		{"another's number", quorum.MethodJoin, map[string]any{"v": 1, "directory": fresh.String(), "node": 2},
			kerr.DuplicateBrokerRegistration},
		{"another's directory", quorum.MethodJoin, map[string]any{"v": 1, "directory": second.Directory, "node": 2,
			"peer": "127.0.0.1:1", "incarnation": 1}, kerr.StaleBrokerEpoch},
		{"another cluster", quorum.MethodJoin, map[string]any{"v": 1, "directory": fresh.String(), "node": -1,
			"wants": fresh.String()}, kerr.InconsistentClusterID},
	} {
		body, err := json.Marshal(c.body)
		if err != nil {
			t.Fatal(err)
		}
		if out, err := holder.CallAddr(t.Context(), at, c.method, body); !errors.Is(err, c.want) {
			t.Errorf("%s: %s, %v, want %v", c.name, out, err, c.want)
		}
	}
	stranger := intruder(t, transport.Options{Node: transport.NoNode, Secret: []byte("what brokers shared")})
	body := fmt.Appendf(nil, `{"v":1,"directory":%q,"node":-1}`, fresh.String())
	if out, err := stranger.CallAddr(t.Context(), at, quorum.MethodJoin, body); !errors.Is(err, transport.ErrUnreachable) {
		t.Errorf("joined without the secret: %s, %v", out, err)
	}
}

// flood opens connections that say nothing, little by little, or too much; a broker gets in all the while.
func flood(t *testing.T, victim *Node) {
	at := victim.cluster.tcp.Addr().String()
	for i := range 300 {
		c, err := dialTCP(at)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		switch i % 3 {
		case 1:
			_, _ = c.Write([]byte("sluP"))
		case 2:
			_, _ = c.Write(bytes.Repeat([]byte("sluP\x01\x00\x01\x16"), 8<<10))
		}
	}
	member := intruder(t, transport.Options{Node: transport.NoNode, Secret: []byte(sharedSecret)})
	began := time.Now()
	if _, err := member.CallAddr(t.Context(), at, quorum.MethodFound, nil); err != nil {
		t.Errorf("a broker behind the flood, after %v: %v", time.Since(began), err)
	}
}
