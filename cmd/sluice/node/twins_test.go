package node

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
)

// shape is the size of a cluster. The controllers have the highest ids.
type shape struct{ brokers, controllers int }

func nameOf(i int) string { return fmt.Sprint("node", i+1) }

// startShape starts a cluster whose nodes are registered under their names, with a replicated topic.
func (h *namedHosts) startShape(s shape) (pods []*pod) {
	var voters []string
	for i := range s.brokers + s.controllers {
		if s.controllers == 0 || i >= s.brokers {
			voters = append(voters, fmt.Sprintf("%d@%s:9093", i+1, nameOf(i)))
		}
	}

	for i := range s.brokers + s.controllers {
		settings := map[string]string{
			"node.id": fmt.Sprint(i + 1), "controller.quorum.voters": strings.Join(voters, ","), "sluice.peer.advertised": nameOf(i) + ":9093",
		}
		if s.controllers > 0 {
			settings["controller.listener.names"] = "CONTROLLER"
			settings["process.roles"] = "broker"
		}
		if i >= s.brokers {
			settings["process.roles"] = "controller"
		}
		pods = append(pods, h.add(settings))
		h.point(nameOf(i), pods[i])
		pods[i].launch()
	}

	nodes := h.ready(pods...)
	time.Sleep(2 * time.Second)
	replicate(h.t, nodes[:s.brokers])
	return pods
}

// settled waits until the intended voters vote and have caught up.
func (h *namedHosts) settled(n *Node) {
	h.t.Helper()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) {
		q, err := n.controller.Quorum()
		if err == nil && !q.Verdict.Changing && len(q.Verdict.Awaited) == 0 {
			return
		}
		if time.Now().After(deadline) {
			h.t.Fatalf("the quorum is %+v (%v)", q, err)
		}
	}
}

// TestTwins starts empty brokers with the settings of running ones. A twin takes its original's name, or shares it.
func TestTwins(t *testing.T) {
	for seed, s := range []shape{{brokers: 3}, {brokers: 2}, {brokers: 1, controllers: 3}, {brokers: 2, controllers: 1}} {
		t.Run(fmt.Sprint(s.brokers, "+", s.controllers), func(t *testing.T) {
			onNamedHosts(t, func(t *testing.T, h *namedHosts) {
				rng := rand.New(rand.NewPCG(uint64(seed), 1))
				pods := h.startShape(s)
				before := pods[0].node.controller.Image()

				for range 4 {
					h.visitOfTwins(rng, pods)
				}

				h.settled(pods[0].node)
				produce(t, h.ready(pods...))
				for i, p := range pods {
					id := kafkaproto.NodeID(i + 1)
					now := pods[0].node.controller.Image().Node(id)
					if now.Directory != before.Node(id).Directory || now.Fenced || p.node.controller.Err() != nil {
						t.Errorf("node %d is now %+v (%v)", id, now, p.node.controller.Err())
					}
				}
			})
		})
	}
}

// visitOfTwins requires that each twin is rejected. The last node is a seed and keeps an address, or no twin could know of the cluster.
func (h *namedHosts) visitOfTwins(rng *rand.Rand, pods []*pod) {
	var twins []*pod
	moved := false
	for _, i := range rng.Perm(len(pods))[:1+rng.IntN(len(pods))] {
		twin := h.add(pods[i].settings)
		twins = append(twins, twin)
		if i < len(pods)-1 && rng.IntN(2) == 0 {
			moved = true
			h.point(nameOf(i), twin)
		} else {
			h.point(nameOf(i), twin, pods[i])
		}
	}

	for _, twin := range twins {
		twin.launch()
	}
	for _, twin := range twins {
		if !twin.ended(time.Minute) || !errors.Is(twin.err, kerr.DuplicateBrokerRegistration) {
			h.t.Fatalf("the twin of node %s was not rejected: %v\n%s", twin.settings["node.id"], twin.err, twin.log)
		}
		twin.kill()
	}
	produce(h.t, h.ready(pods...))

	if !moved {
		restarted := pods[rng.IntN(len(pods))]
		restarted.kill()
		restarted.launch()
		h.ready(restarted)
	}
	for i, p := range pods {
		h.point(nameOf(i), p)
	}
	time.Sleep(2 * time.Second)
}

// TestTwinWaitsForPausedBroker covers a broker that misses heartbeats for less than its session.
func TestTwinWaitsForPausedBroker(t *testing.T) {
	onNamedHosts(t, func(t *testing.T, h *namedHosts) {
		pods := h.startShape(shape{brokers: 3})
		twin := h.add(pods[2].settings)
		h.point(nameOf(2), twin)

		h.isolate(pods[2], true)
		time.Sleep(2 * time.Second)
		twin.launch()
		time.Sleep(2 * time.Second)
		h.isolate(pods[2], false)

		if !twin.ended(time.Minute) || !errors.Is(twin.err, kerr.DuplicateBrokerRegistration) {
			t.Fatalf("the twin was not rejected: %v\n%s", twin.err, twin.log)
		}
	})
}

// isolate delays all packets between a pod and the others.
func (h *namedHosts) isolate(p *pod, cut bool) {
	for _, other := range h.pods {
		virtualNet.SetCut(p.ip.String(), other.ip.String(), cut)
		virtualNet.SetCut(other.ip.String(), p.ip.String(), cut)
	}
}

// TestNewDiskRejoinsWithoutSessionTimeout replaces a pod, whose name moves to the successor. The time is virtual.
func TestNewDiskRejoinsWithoutSessionTimeout(t *testing.T) {
	const lossTime = 5 * time.Second // after which the kernel ends the connections to a vanished machine
	for name, c := range map[string]struct {
		shape  shape
		victim int // -1 for the active controller
	}{
		"follower":             {shape{brokers: 3}, 2},
		"controller":           {shape{brokers: 3}, -1},
		"second of two":        {shape{brokers: 2}, 1},
		"dedicated controller": {shape{brokers: 1, controllers: 3}, -1},
		"broker of one voter":  {shape{brokers: 2, controllers: 1}, 1},
	} {
		for fault, limit := range map[string]time.Duration{"stop": time.Second, "kill": time.Second, "vanish": lossTime + time.Second} {
			t.Run(name+"/"+fault, func(t *testing.T) {
				onNamedHosts(t, func(t *testing.T, h *namedHosts) {
					pods := h.startShape(c.shape)
					i := c.victim
					if i < 0 {
						i = int(pods[0].node.controller.Leadership().Leader) - 1
					}
					old, next := pods[i], h.add(pods[i].settings)

					switch fault {
					case "stop":
						stop(t, old.node)
					case "kill":
						old.kill()
					case "vanish":
						h.isolate(old, true)
						time.AfterFunc(lossTime, func() { h.dropConnectionsTo(old) })
					}
					time.Sleep(100 * time.Millisecond)

					began := time.Now()
					h.point(nameOf(i), next)
					next.launch()
					h.settled(h.ready(next)[0])
					t.Logf("rejoined in %v", time.Since(began))
					if took := time.Since(began); took > limit {
						t.Errorf("the new disk rejoined in %v\n%s", took, next.log)
					}
				})
			})
		}
	}
}

// TestOneNameForAllBrokers starts brokers whose only seed is a name with the addresses of all of them.
func TestOneNameForAllBrokers(t *testing.T) {
	for name, pause := range map[string]time.Duration{"together": 0, "in quick succession": time.Second, "one by one": 4 * time.Second} {
		t.Run(name, func(t *testing.T) {
			onNamedHosts(t, func(t *testing.T, h *namedHosts) {
				var pods []*pod
				for range 3 {
					p := h.add(map[string]string{"sluice.seeds": "broker:9093"})
					pods = append(pods, p)
					h.point("broker", slices.Clone(pods)...)
					p.launch()
					time.Sleep(pause)
				}

				nodes := h.ready(pods...)
				for _, n := range nodes {
					if n.ClusterID() != nodes[0].ClusterID() {
						t.Fatalf("clusters %s and %s", n.ClusterID(), nodes[0].ClusterID())
					}
				}
				time.Sleep(2 * time.Second)
				replicate(t, nodes)

				for _, p := range pods {
					p.kill()
				}
				for _, p := range pods {
					p.launch()
				}
				h.settled(h.ready(pods...)[0])
			})
		})
	}
}

// TestSoleSeedWithTwoLoopbackAddresses covers a hosts file that gives the machine's name both 127.0.0.1 and 127.0.1.1.
func TestSoleSeedWithTwoLoopbackAddresses(t *testing.T) {
	onNamedHosts(t, func(t *testing.T, h *namedHosts) {
		p := h.add(map[string]string{"sluice.seeds": "machine:9093"})
		h.point("machine", p, h.add(nil))
		p.launch()
		h.ready(p)
	})
}
