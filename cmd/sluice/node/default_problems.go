package node

import (
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// defaultProblems reports the settings in this broker's file that the controller applies, and that another node does not
// share. A setting that only the controllers have is no problem, because nobody relies on the broker's value then.
func (n *Node) defaultProblems(img *meta.Image) (all []health.Problem) {
	self, dynamic := n.controller.NodeID(), img.BrokerConfig("")
	file := n.o.Static.ControllerDefaults()
	for _, name := range slices.Sorted(maps.Keys(file)) {
		own := file[name]
		if _, overridden := dynamic[name]; overridden {
			continue
		}

		if name == config.ProtectionKey && own == "true" && len(img.Nodes()) > 1 && img.FeatureLevel() < feature.Level12 {
			all = append(all, health.Problem{
				Kind:   "defaults_differ",
				Text:   fmt.Sprintf("node %d has %s=true, which below feature level 12 applies only if the active controller has it too", self, name),
				Remedy: fmt.Sprintf(`run "sluice cluster upgrade", or "sluice config set broker %s=true"`, name),
			})
		}

		for _, other := range img.Nodes() {
			if other.ID == self || other.Defaults == nil {
				continue
			}

			theirs := other.Defaults.Static().Get(name)
			if name == config.ReplicationKey {
				theirs = strconv.Itoa(img.DefaultReplication(other.Defaults.Static()))
			}
			if theirs != own {
				all = append(all, health.Problem{
					Kind:   "defaults_differ",
					Text:   fmt.Sprintf("node %d has %s=%s, but node %d has %s", self, name, own, other.ID, theirs),
					Remedy: "give all brokers and controllers the same value, and restart them",
				})
				break
			}
		}
	}
	return all
}
