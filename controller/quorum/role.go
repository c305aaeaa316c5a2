package quorum

import (
	"fmt"
	"slices"
	"unicode/utf8"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/replica/engine"
)

// controllerJoinVersion is the version of a dedicated controller's join request. An older release rejects it; it would
// otherwise ignore the role and register a broker.
const controllerJoinVersion = 2

func roleOf(s *config.Static) meta.Role {
	switch {
	case s.IsDedicatedController():
		return meta.RoleController
	case s.IsBrokerOnly():
		return meta.RoleBroker
	}
	return meta.RoleCombined
}

// roleAt returns the role to register at a feature level. A dedicated controller keeps its role and is rejected below level 6.
func roleAt(role meta.Role, level feature.Level) meta.Role {
	if role == meta.RoleBroker && level < feature.Level6 {
		return meta.RoleCombined
	}
	return role
}

// authorizerOf returns the authorizer settings to register, or nil. Metadata holds only valid UTF-8.
func authorizerOf(s *config.Static) *meta.Authorizer {
	a := s.Authorization()
	if !a.Enabled {
		return nil
	}
	return &meta.Authorizer{SuperUsers: slices.DeleteFunc(a.SuperUsers, func(u string) bool { return !utf8.ValidString(u) }), AllowIfNoACL: a.AllowIfNoACL}
}

// authorizerAt returns the authorizer settings to register at a feature level.
func authorizerAt(a *meta.Authorizer, level feature.Level) *meta.Authorizer {
	if level < feature.Level7 {
		return nil
	}
	return a
}

func defaultsOf(s *config.Static) *meta.Defaults { return &meta.Defaults{Values: s.TopicDefaults()} }

// defaultsAt returns the topic defaults to register at a feature level.
func defaultsAt(d *meta.Defaults, level feature.Level) *meta.Defaults {
	if level < feature.Level12 {
		return nil
	}
	return d
}

func joinVersion(role meta.Role) int {
	if role == meta.RoleController {
		return controllerJoinVersion
	}
	return 1
}

// checkFounderRoles rejects a dedicated controller among founders that would bootstrap a cluster below level 6.
func checkFounderRoles(founders []Founder) error {
	old := slices.IndexFunc(founders, func(f Founder) bool { return f.Level < feature.Level6 })
	if old >= 0 && slices.ContainsFunc(founders, func(f Founder) bool { return f.Controller }) {
		return fmt.Errorf("seed %s runs a release without dedicated controllers: upgrade it", founders[old].Peer)
	}
	return nil
}

func (f Founder) role() meta.Role {
	if f.Controller {
		return meta.RoleController
	}
	return meta.RoleCombined
}

// PeerID returns the name by which the members of a cluster recognize each other. Dedicated controllers that have all lost
// their disks bootstrap a second cluster, with the same id if sluice.cluster.id is set. Its founders tell it from the first.
func (m Membership) PeerID() string {
	if !slices.ContainsFunc(m.Founders, func(f Founder) bool { return f.Controller }) {
		return m.Identity.ClusterID
	}
	return m.Identity.ClusterID + "/" + m.Founders[0].Directory
}

// placeReplicas chooses the voters and the learners. In a cluster with a dedicated controller, nodes with only the broker
// role are learners, unless no other node can vote: an unclean recovery may leave the log on a broker.
func placeReplicas(nodes []*meta.Node, members engine.Members, self kafkaproto.NodeID, level feature.Level) []engine.Replica {
	var controllers, brokers []*meta.Node
	for _, n := range nodes {
		if n.Role == meta.RoleBroker {
			brokers = append(brokers, n)
		} else {
			controllers = append(controllers, n)
		}
	}
	var target []engine.Replica
	if slices.ContainsFunc(controllers, func(n *meta.Node) bool { return !n.IsBroker() }) {
		target = placeAmong(controllers, members, self, level)
	}
	if target == nil {
		return placeAmong(nodes, members, self, level)
	}
	for _, r := range replicasOf(brokers) {
		r.Learner = true
		target = append(target, r)
	}
	return target
}
