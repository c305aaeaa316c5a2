package node

import (
	"fmt"
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

const leaderRacksUnmet = "leader_racks_unmet"

// leaderRackProblems returns the reasons why sluice.leader.racks does not have its effect. An outage is none of them.
func (n *Node) leaderRackProblems(img *meta.Image) []health.Problem {
	if img.FeatureLevel() < feature.Level10 {
		if n.o.Static.Get(config.LeaderRacksKey) == "" {
			return nil
		}
		return []health.Problem{{
			Kind: leaderRacksUnmet, Text: config.LeaderRacksKey + " has no effect below feature level 10",
			Remedy: `run "sluice cluster upgrade"`,
		}}
	}

	all := unknownRacks(img, img.LeaderRacks(nil, n.o.Static), nil)
	balances, check := n.config.Broker().Balancer.Enabled, img.RackCheck()
	var unordered, kept []string
	for t := range img.Topics() {
		racks := img.LeaderRacks(t.Config, n.o.Static)
		if len(racks) == 0 {
			continue
		}
		if _, own := t.Config[config.LeaderRacksKey]; own {
			all = append(all, unknownRacks(img, racks, []string{t.Name})...)
		}

		for i, p := range t.Partitions {
			_, unmet := img.BetterLeader(racks, p.Target())
			if !balances { // The remedy is a command, so ask what that command would do.
				unmet = check.Changes(racks, p.Target())
			}

			if unmet && p.Settled() && n.broker.View(t, int32(i)).Leader >= 0 { // Without a leader, nothing is reassigned.
				unordered = append(unordered, fmt.Sprint(t.Name, "/", i))
			} else if n.keepsFromRack(img, t, int32(i), racks) {
				kept = append(kept, fmt.Sprint(t.Name, "/", i))
			}
		}
	}

	if len(unordered) > 0 {
		remedy := "wait for the balancer; if this lasts, give all brokers and controllers the same default"
		if !balances {
			remedy = `run "sluice cluster rebalance --wait", because sluice.balancer.enable is false`
		}
		all = append(all, health.Problem{
			Kind: leaderRacksUnmet, Text: "replica assignments do not follow " + config.LeaderRacksKey, Topics: unordered, Remedy: remedy,
		})
	}
	if len(kept) > 0 {
		all = append(all, health.Problem{
			Kind: leaderRacksUnmet, Text: "leaders do not return to the racks of " + config.LeaderRacksKey, Topics: kept,
			Remedy: `run "sluice cluster rebalance --wait", because auto.leader.rebalance.enable is false`,
		})
	}
	return all
}

// keepsFromRack reports whether this broker leads a partition instead of a better rack only because it yields no leadership.
func (n *Node) keepsFromRack(img *meta.Image, t *meta.Topic, partition int32, racks []string) bool {
	if n.config.Broker().LeaderRebalance {
		return false
	}

	self, preferred := n.controller.NodeID(), t.Partitions[partition].Leader()
	_, better := img.BetterLeader(racks, []kafkaproto.NodeID{self, preferred})
	v := n.broker.View(t, partition)
	return better && v.Leader == self && slices.Contains(v.InSync, int32(preferred))
}

// unknownRacks returns a problem for each rack without a registered broker. Without topics, the racks are the default.
func unknownRacks(img *meta.Image, racks, topics []string) (all []health.Problem) {
	setting, command := config.LeaderRacksKey, "sluice config set topic TOPIC"
	if topics == nil {
		setting, command = "the default "+setting, "sluice config set broker"
	}

	for _, rack := range racks {
		if slices.ContainsFunc(img.Nodes(), func(b *meta.Node) bool { return b.IsBroker() && b.Rack == rack }) {
			continue
		}
		all = append(all, health.Problem{
			Kind: "leader_rack_unknown", Text: fmt.Sprintf("no broker is in rack %q, which %s lists", rack, setting), Topics: topics,
			Remedy: fmt.Sprintf(`run "%s %s=RACK,..." with racks from "sluice cluster status", or set broker.rack`, command, config.LeaderRacksKey),
		})
	}
	return all
}
