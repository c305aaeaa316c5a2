package reassign

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/cluster"
	"github.com/sluicelog/sluice/cmd/sluice/ops/retry"
	"github.com/sluicelog/sluice/controller/placement"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// Inspect returns a view that is complete enough for a plan, which depends on min.insync.replicas and must omit views.
func Inspect(ctx context.Context, c *ops.Client) (*cluster.View, error) {
	v, err := cluster.Inspect(ctx, c)
	if err == nil && len(v.DeniedTopics) > 0 {
		err = ops.Explain("settings of "+v.DeniedTopics[0], kerr.TopicAuthorizationFailed, "")
	}
	if err == nil {
		err = dropInactiveRacks(ctx, v)
	}
	return v, err
}

// dropInactiveRacks clears a static default of sluice.leader.racks below feature level 10, where the controller ignores it.
func dropInactiveRacks(ctx context.Context, v *cluster.View) error {
	ranked := v.Where(func(p *cluster.Partition) bool { return len(p.LeaderRacks) > 0 })
	if len(ranked) == 0 {
		return nil
	}

	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "sluice", "1"
	resp, err := retry.Value(ctx, func() (*kmsg.ApiVersionsResponse, error) { return req.RequestWith(ctx, v.Source) })
	if err != nil {
		return ops.Explain("read the feature level", err, "")
	}

	for _, f := range resp.FinalizedFeatures {
		if f.Name == feature.Name && feature.Level(f.MaxVersionLevel) >= feature.Level10 {
			return nil
		}
	}
	for _, p := range ranked {
		p.LeaderRacks = nil
	}
	return nil
}

// Plan is the balancer's next step.
type Plan struct {
	Moves []Move
	// Held gives the reasons why nothing else moves.
	Held          []string
	Before, After []placement.Evenness
	// Traffic is empty if the rates are unknown.
	Traffic []placement.Traffic
}

// Next returns what the balancer would do if the given brokers were drained too. A view does not show how long a broker
// has been down, so none counts as lost.
func Next(v *cluster.View, sizes Sizes, rates Rates, draining []int32) Plan {
	limits := placement.DefaultLimits()
	limits.MinFree = v.MinFree()
	limits.AwayUnknown = v.Balances // Only a running balancer could disagree about the order.
	c := placementOf(v, sizes, draining)
	rates.describe(&c, &limits)
	markCopies(v, &c, rates.known)

	next := placement.Next(c, limits)
	plan := planOf(next, sizes)
	if rates.known {
		plan.Traffic = withoutDown(v, next.Traffic)
	}
	if rates.Problem != "" {
		plan.Held = append(plan.Held, "the plan ignores traffic: "+rates.Problem)
	}

	degraded := make(map[cluster.Name]bool)
	for _, p := range v.Where(func(p *cluster.Partition) bool { return len(p.LeaderRacks) > 0 }) {
		degraded[p.Name] = len(p.InSync) < len(p.Replicas)
	}
	for i, m := range plan.Moves {
		plan.Moves[i].Degraded = degraded[m.Name()] && len(m.Added()) == 0
	}
	return plan
}

// withoutDown clears the traffic of brokers that are down. The planner counts it by their replicas, because it expects them back.
func withoutDown(v *cluster.View, all []placement.Traffic) []placement.Traffic {
	for i, t := range all {
		if b := v.Broker(int32(t.Broker)); b.State == cluster.Fenced && b.Problem != "" {
			all[i] = placement.Traffic{Broker: t.Broker}
		}
	}
	return all
}

// Rebalance returns the plan of an operator's command. Unlike the controller, it does not wait for saturated disks.
func Rebalance(v *cluster.View, sizes Sizes, rates Rates) Plan {
	unsaturated := rates
	unsaturated.report.SaturatedMs = nil
	plan := Next(v, sizes, unsaturated, nil)

	if v.Balances && len(rates.report.SaturatedMs) > 0 && Next(v, sizes, rates, nil).copies() < plan.copies() {
		plan.Held = append(plan.Held, `the controller delays copies to or from saturated disks, but "sluice cluster rebalance" does not`)
	}
	return plan
}

// copies counts the moves that add a replica.
func (p Plan) copies() (n int) {
	for _, m := range p.Moves {
		if len(m.Added()) > 0 {
			n++
		}
	}
	return n
}

func planOf(next placement.Plan, sizes Sizes) Plan {
	p := Plan{Moves: []Move{}, Held: []string{}, Before: next.Before, After: next.After}
	for _, m := range next.Moves {
		move := Move{Topic: m.Topic, Partition: m.Partition.Partition, From: convert[int32](m.From), To: convert[int32](m.To), Why: m.Reason()}
		if !m.Reverts() {
			move = move.Weighed(sizes)
		}
		p.Moves = append(p.Moves, move)
	}
	for _, h := range next.Held {
		text := h.String()
		if h.Why == placement.WhyAway { // A drain is not always the remedy, because it needs a spare broker.
			text = fmt.Sprintf("waiting for broker %d, which is down and hosts %s; if it has failed permanently, "+
				`see "Replace a dead broker" in "sluice docs operate/maintain"`, h.Broker, wording.Count(int64(h.Partitions), "replica"))
		}
		if h.Why == placement.WhyNoBroker {
			text += `, or lower the replication factor with "sluice topic set-replicas"`
		}
		p.Held = append(p.Held, text)
	}
	return p
}

// Objections returns the reasons for which the controller would reject moves because of sluice.leader.racks.
func Objections(v *cluster.View, moves []Move) (reasons []string) {
	targets := make(map[cluster.Name][]kafkaproto.NodeID)
	for _, m := range moves {
		targets[m.Name()] = convert[kafkaproto.NodeID](m.To)
	}

	c := placementOf(v, nil, nil)
	check := placement.NewRackCheck(c.Brokers)
	for _, p := range c.Partitions {
		to := targets[cluster.Name{Topic: p.Topic, Number: p.ID.Partition}]
		if len(to) == 0 {
			continue
		}
		if why := check.Objection(p, to, v.Balances); why != "" {
			reasons = append(reasons, why)
		}
	}
	return reasons
}

// Resize returns the moves that give each partition of a topic n replicas. It moves no other replica.
func Resize(v *cluster.View, sizes Sizes, topic string, n int) ([]Move, error) {
	if up := v.UpCount(); n > up {
		return nil, ops.Errorf(ops.Conflict, "%s cannot have %s with only %s up: each replica needs its own broker", topic,
			wording.Count(int64(n), "replica"), wording.Count(int64(up), "broker"))
	}
	brokers, r := loads(v, sizes), placement.Request{Topic: topic, Replication: n}
	partitions := v.Where(func(p *cluster.Partition) bool { return p.Topic == topic })
	for _, p := range partitions {
		r.LeaderRacks = p.LeaderRacks
		r.Have = append(r.Have, convert[kafkaproto.NodeID](p.Target()))
	}
	var all []Move
	for i, p := range partitions {
		to := placement.Extend(brokers, placement.Shrink(brokers, r.Have[i], convert[kafkaproto.NodeID](p.InSync), r), r)
		if len(to) != n {
			return nil, ops.Errorf(ops.Conflict, "%s cannot have %s: too few brokers accept new replicas", p.Name,
				wording.Count(int64(n), "replica"))
		}
		if !slices.Equal(to, r.Have[i]) {
			r.Have[i] = to
			all = append(all, Move{Topic: topic, Partition: p.Number, From: p.Target(), To: convert[int32](to)}.Weighed(sizes))
		}
	}
	return all, nil
}

func placementOf(v *cluster.View, sizes Sizes, draining []int32) placement.Cluster {
	out := placement.Cluster{Brokers: v.Candidates(draining...)}
	for i := range v.Partitions {
		p := &v.Partitions[i]
		leader := p.Leader
		if p.Leaderless() {
			leader = -1
		}
		target := p.Target()
		leaving := slices.DeleteFunc(slices.Clone(p.Replicas), func(id int32) bool { return slices.Contains(target, id) })
		out.Partitions = append(out.Partitions, placement.Partition{
			ID:    kafkaproto.PartitionID{Topic: p.TopicID, Partition: p.Number},
			Topic: p.Topic, Replicas: convert[kafkaproto.NodeID](target), Moving: p.Moving(), Bytes: sizes[ops.Partition(p.Name)],
			Leader: kafkaproto.NodeID(leader), InSync: convert[kafkaproto.NodeID](p.InSync), Removing: convert[kafkaproto.NodeID](leaving),
			LeaderRacks: p.LeaderRacks,
		})
	}
	return out
}

// markCopies names the replicas that are still being copied. If the plan may redirect them, as the controller does, its
// traffic also omits them. A drain and a plan for Apache Kafka only count them.
func markCopies(v *cluster.View, c *placement.Cluster, redirect bool) {
	for i := range v.Partitions {
		p := &v.Partitions[i]
		if !p.Moving() {
			continue
		}

		added := convert[kafkaproto.NodeID](Move{From: p.Original(), To: p.Target()}.Added())
		if redirect {
			c.Partitions[i].Adding = added
		} else {
			c.Partitions[i].Rebuilding = added
		}
	}
}

// loads returns the brokers with the replicas, bytes and preferred leaderships of each.
func loads(v *cluster.View, sizes Sizes) []placement.Broker {
	out := v.Candidates()
	for i := range out {
		b := &out[i]
		for _, p := range v.Partitions {
			if at := slices.Index(p.Target(), int32(b.ID)); at >= 0 {
				b.Replicas++
				b.Bytes += sizes[ops.Partition(p.Name)]
				if at == 0 {
					b.Leaders++
				}
			}
		}
	}
	return out
}

func convert[To, From ~int32](ids []From) []To {
	out := make([]To, len(ids))
	for i, id := range ids {
		out[i] = To(id)
	}
	return out
}
