package meta

import (
	"slices"
	"strconv"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// safeReplication is the smallest replication factor with which a majority survives the loss of a broker.
const safeReplication = 3

// DefaultReplication returns the replication factor of a topic that names none, if the controller has this configuration.
//
// If neither that configuration nor a dedicated controller sets it, the highest value among the brokers applies. A broker
// without the setting asks for three replicas if three brokers are registered, up or down, and otherwise for one.
func (i *Image) DefaultReplication(controller *config.Static) int {
	if len(i.Brokers()) < safeReplication {
		return i.configuredReplication(controller, 1)
	}
	return i.configuredReplication(controller, safeReplication)
}

// newReplication is DefaultReplication for a topic that is created now. If cordons or drains leave two brokers and no
// setting asks for more, the topic begins with two replicas and is provisional. It never begins with one because of them.
func (e *execution) newReplication() int {
	brokers := e.image.Brokers()
	open, staying := 0, 0 // A draining broker is open: it gets a replica if the others do not suffice.
	for _, n := range brokers {
		if e.image.cordoned(n.ID) {
			continue
		}
		open++
		if !n.Draining {
			staying++
		}
	}

	const fewer = safeReplication - 1
	if len(brokers) >= safeReplication && (open == fewer || staying == fewer) {
		return e.image.configuredReplication(e.env.Static, fewer)
	}
	return e.image.DefaultReplication(e.env.Static)
}

func (i *Image) configuredReplication(controller *config.Static, unset int) int {
	if factor, set := replicationIn(controller); set {
		return factor
	}

	highest := 1
	for _, n := range i.nodes {
		factor, set := 0, false
		if n.Defaults != nil {
			factor, set = replicationIn(n.Defaults.Static())
		}

		switch {
		case set && !n.IsBroker():
			return factor
		case !set && n.IsBroker():
			factor = unset
		}
		highest = max(highest, factor)
	}
	return highest
}

func replicationIn(s *config.Static) (factor int, set bool) {
	if s == nil {
		return 0, false
	}

	text, _, _ := s.Lookup(config.ReplicationKey)
	factor, err := strconv.Atoi(text)
	return factor, err == nil
}

// Provisional reports whether the topic has fewer than three replicas only because there were too few brokers when it
// was created. It gets three once there are enough. The controller cannot wait for them instead, because a cluster that
// is still forming looks like a small one.
func (t *Topic) Provisional() bool { return t.provisional }

// isProvisional decides Topic.Provisional for a new topic whose replication factor its creator did not choose.
func (e *execution) isProvisional(replication int) bool {
	return replication < safeReplication && e.image.FeatureLevel() >= feature.Level13 &&
		e.image.configuredReplication(e.env.Static, safeReplication) >= safeReplication
}

// staysProvisional reports whether the topic is still provisional with these partitions. It is not once all have three
// replicas, or once an administrator has chosen another replication factor.
func (t *Topic) staysProvisional(next []Partition) bool {
	if !t.provisional {
		return false
	}

	for n, p := range t.Partitions {
		factor := len(next[n].Target())
		if factor != len(p.Target()) && factor != safeReplication {
			return false
		}
	}
	return slices.ContainsFunc(next, func(p Partition) bool { return len(p.Target()) < safeReplication })
}
