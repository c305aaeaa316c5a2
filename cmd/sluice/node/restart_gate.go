package node

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/cmd/sluice/web/admin"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

// everyNode stands for the node to restart if any may be next, as for sluice cluster wait.
const everyNode kafkaproto.NodeID = -2

// standing returns this node's part in the decision about the restart of a node.
func (n *Node) standing(node kafkaproto.NodeID) standing {
	s := n.lead(node)
	s.Problems, s.Unready = n.ownState()
	return s
}

func (n *Node) ownState() (problems []health.Problem, unready []string) {
	if problems = n.connectionProblems(); n.o.Static.IsDedicatedController() {
		problems = health.Merge(append(problems, n.problems()...))
	} else if n.controller.Image().Restoring() {
		problems = append(problems, restoreRunning)
	}
	return problems, n.unready()
}

// unready names the checks of /readyz that fail, without a request to another node.
func (n *Node) unready() (unready []string) {
	for _, c := range n.readiness(func() string { return "catching up" }).Checks {
		if c.Problem != "" { // Its text can name a topic.
			unready = append(unready, c.Name)
		}
	}
	return unready
}

// noteCatchUp lets ownState know that the replicas have caught up, even if nobody asks for /readyz.
func (n *Node) noteCatchUp(context.Context) time.Duration {
	if n.health(); n.cluster == nil || n.caughtUp.Load() {
		return task.Idle
	}
	return time.Second
}

// gate is the one rule for restarts. All other nodes must be ready, and none may have a problem that blocks the restart.
// A node that is not ready need not wait for the readiness of others, because its restart may be the remedy.
type gate struct {
	// reasons apply to any restart, and own only to one with the node's present configuration.
	reasons, own []string
}

// judge applies the rule to the responses of nodes.
func judge(restarting kafkaproto.NodeID, nodes []host.Result[standing]) (g gate) {
	ready := !slices.ContainsFunc(nodes, func(r host.Result[standing]) bool { return r.Node == restarting && len(r.Value.Unready) > 0 })
	for _, r := range nodes {
		if r.Err != nil {
			g.reasons = append(g.reasons, fmt.Sprintf("node %d does not respond", r.Node))
		}
		for _, p := range r.Value.Problems {
			switch blocks, text := health.KindOf(p.Kind).Blocks, p.String()+"; "+p.Remedy; {
			case blocks == health.AnyRestart:
				g.reasons = append(g.reasons, text)
			case blocks == health.OwnRestart && (restarting == r.Node || restarting == everyNode):
				g.own = append(g.own, text)
			}
		}
		if r.Value.Rehearsing {
			g.own = append(g.own, fmt.Sprintf("node %d has not finished checking that it would start again; "+
				"if that lasts, check its identity provider and its connections to the other nodes", r.Node))
		}
		if ready && len(r.Value.Unready) > 0 {
			g.reasons = append(g.reasons, fmt.Sprintf("node %d is not ready (%s); see its /readyz", r.Node, strings.Join(r.Value.Unready, ", ")))
		}
	}
	return g
}

// excuseRefusals returns the responses as if no broker refused its clients for lack of an authorizer. The rolling restart that
// turns it on is the remedy, so those brokers hold back only the restart of a broker that has one, and has taken their partitions.
func excuseRefusals(nodes []host.Result[standing]) []host.Result[standing] {
	for i := range nodes {
		s := &nodes[i].Value
		s.Unready = slices.DeleteFunc(s.Unready, func(check string) bool { return check == authorizerCheck })
	}
	return nodes
}

// withOwn adds this node to the responses of others.
func (n *Node) withOwn(others []host.Result[standing], rehearsing bool) []host.Result[standing] {
	own := host.Result[standing]{Node: n.controller.NodeID()}
	own.Value.Problems, own.Value.Unready = n.ownState()
	own.Value.Rehearsing = rehearsing
	return append(others, own)
}

// obstacles serves sluice cluster wait --healthy, which asks every broker and sees for itself what is down or lags.
func (n *Node) obstacles(ctx context.Context) []string {
	rehearsing := !n.rehearsal.Load().refresh(ctx, ownRehearsalPatience)
	n.health() // notes that the replicas have caught up
	controllers := awaitRehearsals(func() []host.Result[standing] {
		return n.askNodes(ctx, everyNode, func(o *meta.Node) bool { return !o.IsBroker() })
	})
	g := judge(everyNode, excuseRefusals(n.withOwn(controllers, rehearsing)))
	return append(g.own, g.reasons...)
}

// awaitRehearsals asks other nodes again until they have had as much time for a rehearsal as this node has for its own.
func awaitRehearsals(ask func() []host.Result[standing]) []host.Result[standing] {
	rehearsing := func(r host.Result[standing]) bool { return r.Value.Rehearsing }
	for waited := rehearsalPatience; ; waited += rehearsalPatience {
		if others := ask(); waited >= ownRehearsalPatience || !slices.ContainsFunc(others, rehearsing) {
			return others
		}
	}
}

// restart serves /api/v1/safe-to-restart.
func (n *Node) restart(ctx context.Context, node kafkaproto.NodeID) (admin.Restart, bool) {
	img, self := n.controller.Image(), n.controller.NodeID()
	if node < 0 {
		node = self
	}
	registered := img.Node(node)
	if registered == nil {
		return admin.Restart{}, false
	}
	rehearsing := node == self && !n.rehearsal.Load().refresh(ctx, ownRehearsalPatience)
	var s standing
	others := awaitRehearsals(func() (responses []host.Result[standing]) {
		s, responses = n.without(ctx, node)
		return responses
	})
	nodes := n.withOwn(others, rehearsing)
	if registered.Authorizer == nil || !registered.IsBroker() {
		nodes = excuseRefusals(nodes)
	}
	g := judge(node, nodes)
	a := admin.Restart{Node: node, ACLs: img.ACLs().Len() > 0, Reasons: []string{}, Notes: []string{}}
	because := func(list *[]string, is bool, format string, args ...any) {
		if is {
			*list = append(*list, fmt.Sprintf(format, args...))
		}
	}
	because(&a.Reasons, s.Stops.N > 0, "%s would have too few replicas in sync for acks=all", &s.Stops)
	because(&a.Reasons, s.leaderless.N > 0, "%s with a replica on this broker: no leader", &s.leaderless)
	if lead := n.controller.Leadership(); !registered.IsBroker() && !lead.Ready {
		because(&a.Reasons, lead.Leader < 0 || lead.Leading || !n.cluster.member.Load().Up(lead.Leader), "there is no active controller")
	}
	for _, o := range img.Nodes() { // A drained broker need not come back.
		drained := img.BrokerConfig(strconv.Itoa(int(o.ID)))[config.DrainKey] == "true"
		because(&a.Reasons, o.ID != node && o.ID != self && !drained && !n.parts.Peers.Alive(o.ID), "node %d is down", o.ID)
	}
	because(&a.Notes, s.Always.N > 0, "%s cannot tolerate the loss of this broker, even with all other replicas in sync", &s.Always)
	a.Replaceable = len(a.Reasons)+len(g.reasons) == 0
	a.Reasons = append(append(a.Reasons, g.own...), g.reasons...)
	a.Safe = len(a.Reasons) == 0
	return a, true
}
