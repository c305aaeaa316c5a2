package reassign

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/cluster"
	"github.com/sluicelog/sluice/cmd/sluice/ops/logdirs"
	"github.com/sluicelog/sluice/cmd/sluice/ops/retry"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/placement"
)

// Drain is the next step of a drain.
type Drain struct {
	Plan
	// Left are the partitions that have a replica on one of the brokers.
	Left []*cluster.Partition
	// Remaining is the number of replicas on the brokers. Unlike Left it includes, where the cluster reports them, those of
	// canceled reassignments and the Hidden ones of topics that the user may not describe.
	Remaining, Hidden int
	// Restoring is a topic whose restore must end before the brokers can become empty. It may be empty.
	Restoring string
	// All has the moves of the whole drain that take a replica off the brokers, including those that are running.
	All []Move
	// Staying are the partitions that still have a replica on one of the brokers after those moves.
	Staying []*cluster.Partition
	// Warning says which brokers the drain leaves with less free space than a repair would, and how many partitions it
	// spreads over fewer racks. It may be empty.
	Warning string
	// LacksSpace means that partitions stay because of the floor of free space.
	LacksSpace bool

	reasons []string // for Staying
}

// PlanDrain is Next without the moves that do not concern the drained brokers.
func PlanDrain(v *cluster.View, sizes Sizes, brokers []int32) Drain {
	onDrained := func(replicas []int32) bool {
		return slices.ContainsFunc(replicas, func(id int32) bool { return slices.Contains(brokers, id) })
	}
	d := Drain{Plan: Next(v, sizes, Rates{}, brokers), Left: v.Where(func(p *cluster.Partition) bool { return onDrained(p.Replicas) })}
	for _, id := range slices.Compact(slices.Sorted(slices.Values(brokers))) {
		d.Remaining += max(v.Assigned[id].Replicas, v.ReplicaCount(id))
		d.Hidden += v.Assigned[id].Hidden
		d.Restoring = cmp.Or(d.Restoring, v.Assigned[id].Restoring)
	}
	d.Moves = slices.DeleteFunc(d.Moves, func(m Move) bool { return !onDrained(m.From) })
	unlimited := wholeDrain(v, sizes, brokers)
	d.Warning = drainWarning(unlimited, v.MinFree())
	d.LacksSpace = slices.ContainsFunc(unlimited.Unplaced, func(u placement.Unplaced) bool { return u.Cause != placement.CauseRack })

	whole := planOf(unlimited, sizes)
	last := make(map[cluster.Name]Move)
	for _, m := range whole.Moves {
		last[m.Name()] = m
	}
	for _, p := range d.Left {
		m, planned := last[p.Name]
		if !planned {
			m = Move{Topic: p.Topic, Partition: p.Number, From: p.Original(), To: p.Target()}.Weighed(sizes)
		}
		if onDrained(m.To) {
			d.Staying = append(d.Staying, p)
		}
		if !onDrained(m.To) || planned && len(m.Added()) > 0 {
			d.All = append(d.All, m)
		}
	}
	d.reasons = whole.Held
	return d
}

// wholeDrain is the balancer's plan without its limits and without balancing, once the running moves have finished.
func wholeDrain(v *cluster.View, sizes Sizes, brokers []int32) placement.Plan {
	c, l := placementOf(v, sizes, brokers), placement.DefaultLimits()
	l.Moves, l.Reorders, l.Bytes, l.Tolerance = math.MaxInt, math.MaxInt, math.MaxInt64, math.MaxInt32
	l.Gradual, l.Peers = 0, 0
	l.MinFree = v.MinFree()
	for i := range c.Partitions {
		c.Partitions[i].Moving = false
	}
	whole := placement.Next(c, l)
	whole.Moves = append(whole.Moves, whole.AwaitingSpace...)
	whole.Held = slices.DeleteFunc(whole.Held, func(h placement.Held) bool {
		return slices.Contains([]placement.Why{placement.WhyNoMove, placement.WhyBalanced, placement.WhyLeaderRackFull, placement.WhyLimit}, h.Why)
	})
	return whole
}

func drainWarning(plan placement.Plan, floor float64) string {
	var warnings []string
	if len(plan.Crowded) > 0 {
		warnings = append(warnings, crowdedWarning(plan.Crowded, floor))
	}
	if plan.SharingRacks > 0 {
		warnings = append(warnings, fmt.Sprintf("the drain puts more replicas of %s into one rack, because the other racks lack disk space; "+
			"the loss of that rack can then stop writes, so first add a broker to the drained broker's rack",
			wording.Count(int64(plan.SharingRacks), "partition")))
	}
	return strings.Join(warnings, "; ")
}

func crowdedWarning(crowded []placement.Crowded, floor float64) string {
	var brokers []string
	for _, c := range crowded {
		brokers = append(brokers, fmt.Sprintf("%s (%.0f %%) on broker %d", wording.Bytes(c.Free), math.Floor(100*c.Share), c.Broker))
	}
	return fmt.Sprintf("the drain leaves producers less than the %.0f %% of free disk space that %s asks for: %s",
		100*floor, config.MinFreeKey, wording.SomeOf(brokers))
}

// Stuck reports whether replicas are left, and none of them is moving or can move.
func (d *Drain) Stuck() bool {
	return len(d.Left) > 0 && len(d.All) == 0 && !slices.ContainsFunc(d.Left, (*cluster.Partition).Moving) &&
		!slices.ContainsFunc(d.Moves, func(m Move) bool { return len(m.Added()) > 0 })
}

// Obstacles returns the reasons why replicas stay.
func (d *Drain) Obstacles() []string {
	if len(d.reasons) == 0 {
		return d.Held
	}

	var topics []string // They can be internal, and then "topic list" omits them.
	for _, p := range d.Staying {
		topics = append(topics, p.Topic)
	}
	if len(topics) == 0 {
		return d.reasons
	}
	return append(slices.Clip(d.reasons), "this affects "+wording.SomeOf(slices.Compact(topics)))
}

// ConfirmEmpty checks brokers on which no replica remains, if the cluster does not count replicas. Metadata omits the
// topics that the user may not describe, so a broker can look empty too early. A broker that is down cannot be checked.
func ConfirmEmpty(ctx context.Context, c *ops.Client, v *cluster.View, brokers []int32) error {
	if v.Assigned != nil {
		return nil
	}
	ctx, cancel := ops.Optional(ctx)
	defer cancel()
	dirs, err := logdirs.List(ctx, c)
	if err != nil && ops.KindOf(err) == ops.Denied {
		return fmt.Errorf("check for replicas of topics that you may not describe: %w", err)
	}
	return checkUnlisted(v, dirs, brokers)
}

// checkUnlisted fails if one of the brokers stores a topic that the view lacks.
func checkUnlisted(v *cluster.View, dirs []logdirs.Dir, brokers []int32) error {
	listed := make(map[string]bool)
	for i := range v.Partitions {
		listed[v.Partitions[i].Topic] = true
	}
	for _, d := range dirs {
		if slices.Contains(brokers, d.Broker) && slices.ContainsFunc(d.Replicas, func(r logdirs.Replica) bool { return !listed[r.Topic] }) {
			return ops.Errorf(ops.Denied, "broker %d still has replicas of topics that you may not describe", d.Broker)
		}
	}
	return nil
}

// SplitUndrain separates the brokers that an undrain may change from those that are known not to be drained.
// The brokers must be in the view.
func SplitUndrain(v *cluster.View, brokers []int32) (changed, unchanged []int32) {
	for _, id := range brokers {
		if v.Broker(id).KnownUndrained() {
			unchanged = append(unchanged, id)
		} else {
			changed = append(changed, id)
		}
	}
	return changed, unchanged
}

// SetDrained marks brokers as drained, or removes the mark. It does nothing on Kafka, which would ignore the setting.
func SetDrained(ctx context.Context, c *ops.Client, v *cluster.View, brokers []int32, drained bool) error {
	if !v.Sluice {
		return nil
	}
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	for _, id := range brokers {
		r := kmsg.NewIncrementalAlterConfigsRequestResource()
		r.ResourceType, r.ResourceName = kmsg.ConfigResourceTypeBroker, strconv.Itoa(int(id))
		s := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
		s.Name, s.Op = config.DrainKey, kmsg.IncrementalAlterConfigOpDelete
		if drained {
			s.Op, s.Value = kmsg.IncrementalAlterConfigOpSet, kmsg.StringPtr("true")
		}
		r.Configs = append(r.Configs, s)
		req.Resources = append(req.Resources, r)
	}
	// The client would route the request to the named brokers, which may be down.
	targets, attempt := append([]*kgo.Broker{v.Source}, c.SeedBrokers()...), -1
	return retry.Do(ctx, func() error {
		attempt++
		resp, err := req.RequestWith(ctx, targets[attempt%len(targets)])
		for i := 0; err == nil && i < len(resp.Resources); i++ {
			r := resp.Resources[i]
			err = ops.Explain("broker "+r.ResourceName, kerr.ErrorForCode(r.ErrorCode), *cmp.Or(r.ErrorMessage, new("")))
		}
		return err
	})
}
