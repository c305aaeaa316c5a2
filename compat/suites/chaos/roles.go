package chaos

import (
	"fmt"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
)

// isController reports whether a place has a dedicated controller. The controllers have the first places.
func (w *world) isController(place int) bool { return place <= w.controllers }

// withRole adds the settings with which a node finds its peers. Beside dedicated controllers they are Kafka's, and a
// broker has only its client port.
func (w *world) withRole(place int, o cluster.Options) cluster.Options {
	s := w.net.site(place)
	settings := []string{"advertised.listeners=PLAINTEXT://" + s.toClient}
	if w.controllers == 0 {
		settings = append(settings, "sluice.peer.listener="+s.peer, "sluice.peer.advertised="+s.toPeer,
			"sluice.seeds="+strings.Join(w.peers, ","))
	} else {
		o.SharedPort = true
		settings = append(settings, "process.roles=broker", "controller.listener.names=CONTROLLER",
			"controller.quorum.bootstrap.servers="+strings.Join(w.peers[:w.controllers], ","))
	}
	if w.isController(place) {
		o.Reach = s.toPeer
		settings = append(settings, "process.roles=controller", "listeners=CONTROLLER://"+s.peer,
			"advertised.listeners=CONTROLLER://"+s.toPeer)
	}
	o.Overrides = slices.Concat(o.Overrides, settings)
	return o
}

// wipeController replaces a controller by one with an empty disk and a new id.
func (w *world) wipeController(place int) fault {
	lost := w.numbers[place]
	w.sluice("cluster", "wait", "--healthy")
	w.brokers[place].Kill()
	w.join(place)
	w.sluice("cluster", "remove", fmt.Sprint(lost))
	w.sluice("cluster", "wait", "--healthy")
	return fault{what: fmt.Sprintf("controller %d lost its disk and is %d now", lost, w.numbers[place]), goesOn: true}
}
