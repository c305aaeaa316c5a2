package sim

import (
	"slices"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/quorum"
)

const (
	// controllerSeeds is the first seed of the worlds that have dedicated controllers beside their brokers.
	controllerSeeds      = 3 * pairSeeds
	dedicatedControllers = 3
)

func (w *World) hasControllers() bool { return w.seed/pairSeeds == 3 }

// hosts are the nodes that have partitions and clients. The dedicated controllers follow them in World.brokers.
func (w *World) hosts() []*Broker {
	if w.hasControllers() {
		return w.brokers[:len(w.brokers)-dedicatedControllers]
	}
	return w.brokers
}

func (b *Broker) isController() bool { return int(b.node) > len(b.w.hosts()) }

// settings are the static settings with the node's role.
func (b *Broker) settings() *config.Static {
	s := b.w.staticSettings()
	switch {
	case b.isController():
		return s.With("sim", map[string]string{"process.roles": "controller"})
	case b.w.hasControllers():
		return s.With("sim", map[string]string{"process.roles": "broker"})
	}
	return s
}

// checkRoles fails if a dedicated controller has a replica, or a broker still votes after the world has healed.
func (w *World) checkRoles() {
	if !w.hasControllers() {
		return
	}
	for _, b := range w.brokers[len(w.hosts()):] {
		if replicas, _ := w.newest.ReplicasOn(b.node); replicas > 0 || len(b.engine.All()) != 1 {
			w.fail("roles", "controller %d has %d replicas assigned and %d logs open", b.node, replicas, len(b.engine.All()))
		}
	}
	votes := func(b *Broker) bool {
		return slices.Contains(b.engine.ByID(w.meta.id).Members().Voters, quorum.ReplicaID(w.newest.Node(b.node).Directory))
	}
	if !w.await(func() bool { return !slices.ContainsFunc(w.hosts(), votes) }) {
		w.fail("roles", "a broker votes on the metadata\n%s", w.state())
	}
}
