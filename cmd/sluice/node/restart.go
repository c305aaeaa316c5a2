package node

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/cmd/sluice/web/admin"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/replica/engine"
)

// methodWithout asks a broker how the partitions that it leads would do without another broker.
var methodWithout = host.Method[kafkaproto.NodeID, standing]{
	ID: 0x201, Request: host.JSON[kafkaproto.NodeID](), Response: host.JSON[standing](), Timeout: askWithin,
}

const (
	// askWithin bounds the wait for other brokers' answers: who probes waits a second.
	askWithin = 500 * time.Millisecond
	// catchUpWithin is how long after its start a broker is not ready because of partitions that no running broker can
	// supply. It is ready then, with a note: others may wait for it to be so before they start.
	catchUpWithin = 5 * time.Minute
)

const (
	// awayAfter is how long no producer has come when all have gone to the new leaders.
	awayAfter = 200 * time.Millisecond
	// awayWithin bounds the wait for those that come again and again.
	awayWithin = 2 * time.Second
	// seekWithin is how long clients may look for their new coordinator here. franz-go does so a quarter of a second
	// after it was told, and half of one later when the broker that it asked first had no answer.
	seekWithin = time.Second
	// toldWithin bounds the wait for members of groups: a heartbeat of each, and the time to seek. A whole stop then
	// ends within 5 s.
	toldWithin = 3200*time.Millisecond + seekWithin
)

// produced counts the answers to Produce.
func (n *Node) produced() int64 { return n.broker.Stats.API(int16(kmsg.Produce)).Requests.Load() }

// sendAway goes on serving once others lead, for those who have to learn of it; with no such client it does not wait.
//
// Producers that were here are to be told of the new leader. Who finds its connection closed instead asks for
// metadata, which franz-go does once in five seconds. before is what was produced when the hand-over began.
//
// Members of groups, and who has transactions, hear by the answer to what they ask next, a heartbeat at the latest, that
// their coordinator is another one. Who that is they ask any broker, some time later: this one, too. franz-go tries two,
// and hands its user an error when neither lets it in, or when it finds its coordinator's port closed.
func (n *Node) sendAway(ctx context.Context, before int64, coordinatorsLeft time.Time) {
	began := clock.System.Now()
	last, since := n.produced(), began
	producers := last != before
	until(ctx, toldWithin, func() bool {
		now := clock.System.Now()
		if count := n.produced(); count != last {
			last, since = count, now
		}
		if producers && now.Sub(since) < awayAfter && now.Sub(began) < awayWithin {
			return false
		}
		silent, told := n.broker.Coordinated(coordinatorsLeft)
		membersKnow := silent == 0 && now.Sub(told) >= seekWithin
		return membersKnow || now.Sub(coordinatorsLeft) >= toldWithin || !n.cluster.member.Load().Quorum()
	})
}

// some are partitions: how many, and the first of them.
type some struct {
	N     int      `json:"n,omitempty"`
	First []string `json:"first,omitempty"`
}

const named = 5

func (s *some) add(name string) {
	s.N++
	if len(s.First) < named {
		s.First = append(s.First, name)
	}
}

func (s *some) join(o some) {
	s.N += o.N
	s.First = append(s.First, o.First[:min(len(o.First), max(named-len(s.First), 0))]...)
}

// String is "3 partitions (t-0, t-1, t-2)".
func (s *some) String() string {
	more := ""
	if s.N > len(s.First) {
		more = ", …"
	}
	if s.N == 1 {
		return fmt.Sprintf("1 partition (%s)", s.First[0])
	}
	return fmt.Sprintf("%d partitions (%s%s)", s.N, strings.Join(s.First, ", "), more)
}

// standing is how partitions stand to a broker (engine.Without).
type standing struct {
	Behind some `json:"behind"` // its replica does not have everything
	Stops  some `json:"stops"`  // they would take no writes without it
	Always some `json:"always"` // likewise, whatever the other replicas have
	// Problems are those of the responding node that can block a restart, or all of a dedicated controller, which no client asks.
	Problems []health.Problem `json:"problems,omitempty"`
	// Unready names the checks of its /readyz that fail.
	Unready []string `json:"unready,omitempty"`
	// Rehearsing is true if the node was asked about its own restart, and has no result yet.
	Rehearsing bool `json:"rehearsing,omitempty"`

	leaderless some  // of those with a replica on it
	stranded   bool  // it has lost a leaderless partition, of which another broker has an intact replica
	silent     []int // brokers that live and did not answer
}

// lead judges the partitions that this broker leads.
func (n *Node) lead(without kafkaproto.NodeID) standing {
	var s standing
	img := n.controller.Image()
	for _, p := range n.engine.All() {
		w, ok := p.Without(without)
		name := p.TP().String()
		if ok && w.Behind || lags(img, p, without) {
			s.Behind.add(name)
		}
		switch {
		case ok && w.Always && hasOneReplica(img, p): // unled counts it
		case ok && w.Always:
			s.Always.add(name)
		case ok && w.Stops:
			s.Stops.add(name)
		}
	}
	return s
}

func hasOneReplica(img *meta.Image, p *engine.Partition) bool {
	t, number := img.TopicByID(p.ID().Topic), int(p.ID().Partition)
	return t != nil && number < len(t.Partitions) && len(t.Partitions[number].Replicas) == 1
}

// lags reports whether this broker leads a partition whose replica on a broker has not caught up. That includes a
// learner that rejoins after a failover or a rebuild, but not a replica that a reassignment adds or removes.
func lags(img *meta.Image, p *engine.Partition, node kafkaproto.NodeID) bool {
	t := img.TopicByID(p.ID().Topic)
	state, leads := p.Replication()
	if !leads || t == nil || int(p.ID().Partition) >= len(t.Partitions) {
		return false
	}
	r, ok := t.Partitions[p.ID().Partition].ReplicaOn(node)
	return ok && r.State.Wanted() && r.State != meta.ReplicaAdding && !slices.Contains(state.CaughtUp, node)
}

// answerWithout serves methodWithout. It asks no other node.
func (n *Node) answerWithout(ctx context.Context, _, node kafkaproto.NodeID) (standing, error) {
	concerned := node == n.controller.NodeID() || node == everyNode
	rehearsing := concerned && !n.rehearsal.Load().refresh(ctx, rehearsalPatience)
	s := n.standing(node)
	s.Rehearsing = rehearsing
	return s, nil
}

// without judges all partitions of the cluster that have a replica on a broker, by asking their leaders. It also returns the responses.
func (n *Node) without(ctx context.Context, node kafkaproto.NodeID) (standing, []host.Result[standing]) {
	sum := n.lead(node)
	n.unled(n.controller.Image(), node, &sum)
	others := n.askNodes(ctx, node, func(*meta.Node) bool { return true })
	for _, r := range others {
		if r.Err != nil && n.parts.Peers.Alive(r.Node) {
			sum.silent = append(sum.silent, int(r.Node))
		}
		sum.Behind.join(r.Value.Behind)
		sum.Stops.join(r.Value.Stops)
		sum.Always.join(r.Value.Always)
	}
	slices.Sort(sum.silent)
	return sum, others
}

// askNodes sends methodWithout to some of the other nodes that are alive.
func (n *Node) askNodes(ctx context.Context, without kafkaproto.NodeID, wanted func(*meta.Node) bool) []host.Result[standing] {
	var nodes []kafkaproto.NodeID
	for _, o := range n.controller.Image().Nodes() {
		if o.ID != n.controller.NodeID() && n.parts.Peers.Alive(o.ID) && wanted(o) {
			nodes = append(nodes, o.ID)
		}
	}

	// The response may be held for rehearsalPatience, which leaves too little of askWithin for a distant node.
	var farthest time.Duration
	for _, r := range n.roundTrips() {
		farthest = max(farthest, time.Duration(r.Ms*float64(time.Millisecond)))
	}
	method := methodWithout
	method.Timeout += min(farthest, askWithin)
	return method.CallAll(ctx, n.parts.Peers, nodes, without)
}

// unled looks for the partitions on a broker that no leader speaks for: those that nobody leads, and those
// that have no other replica.
func (n *Node) unled(img *meta.Image, node kafkaproto.NodeID, s *standing) {
	for t := range img.Topics() {
		for i := range t.Partitions {
			part := &t.Partitions[i]
			if _, here := part.ReplicaOn(node); !here || img.Seeding(t) {
				continue
			}
			name := kafkaproto.TopicPartition{Topic: t.Name, Partition: int32(i)}.String()
			if len(part.Replicas) == 1 {
				s.Always.add(name)
			} else if n.broker.View(t, int32(i)).Leader < 0 {
				s.leaderless.add(name)
				s.stranded = s.stranded || lostOnlyHere(part, node, n.parts.Peers.Alive)
			}
		}
	}
}

// membershipChecks is what /readyz asks of a broker with peers beside the rest: that the cluster counts on it, that
// it hears of changes, and that its replicas have what they missed.
func (n *Node) membershipChecks(behind func() string) []admin.Check {
	registered, metadata := "", ""
	if o := n.controller.Image().Node(n.controller.NodeID()); o == nil || o.Fenced {
		registered = "this broker is fenced or unregistered: it sent no heartbeat for broker.session.timeout.ms, or was removed"
	}
	if !n.reachesController() {
		metadata = "no active controller can be reached"
	}
	metadata = cmp.Or(problem(n.controller.Err()), problem(n.broker.Lease.Check(acl.Principal{})), metadata)
	replicas := admin.Check{Name: "replicas"}
	if !n.caughtUp.Load() {
		if behind := behind(); behind == "" {
			n.caughtUp.Store(true)
		} else if n.lacksRecords.Load() || clock.System.Now().Sub(n.served) < catchUpWithin {
			replicas.Problem = behind
		} else {
			replicas.Note = behind
		}
	}
	return []admin.Check{{Name: "registered", Problem: registered}, {Name: "metadata", Problem: metadata}, replicas}
}

// behind says what the replicas here lack since the start; "" when it is nothing.
func (n *Node) behind() string {
	s, others := n.without(context.Background(), n.controller.NodeID())
	n.noteLack(s, others)

	switch {
	case s.Behind.N > 0:
		return "catching up: " + s.Behind.String()
	case s.leaderless.N > 0:
		return "no leader: " + s.leaderless.String()
	case len(s.silent) > 0:
		return fmt.Sprintf("brokers that do not respond: %v", s.silent)
	}
	return ""
}
