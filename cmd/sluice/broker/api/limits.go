package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	samples "github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/cmd/sluice/calls/prefixes"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/limit"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
)

// trafficSlots is the length of a minute.
const trafficSlots = 12

// leavesLimitsToTrial reports whether a dry run skips the limits. Below the feature level of limits, a command cannot say so.
func (b *Broker) leavesLimitsToTrial(validateOnly bool, request *kmsg.Tags) bool {
	return validateOnly && calls.InTrial.Has(request) && b.Controller.Image().Limits().Len() > 0
}

// seesPrefix lets a team see its own limit: a prefixed ACL also matches the name that is only the prefix.
func (r *Request) seesPrefix(prefix string) bool {
	return !r.hides(prefix) || r.permits(acl.Describe, acl.Cluster()) || r.permits(acl.DescribeConfigs, acl.Cluster())
}

func (b *Broker) limitReport(r *Request, q prefixes.Query) (report prefixes.Report) {
	env := meta.Env{Static: b.Config.Static(), Node: b.NodeID}
	img, err := r.withLimits(q.Limits, env)
	if err != nil {
		return prefixes.Report{Error: *kafkaproto.Message(err)}
	}

	isForeign := func(p limit.Planned) bool {
		return r.hides(p.Name) && !r.permits(acl.Create, acl.Topic(p.Name)) && !r.permits(acl.Create, acl.Cluster())
	}
	trial := img.TryLimits(env, slices.DeleteFunc(q.Planned, isForeign))
	report.Rejected = make(map[string]string)
	for name, err := range trial.Rejected {
		report.Rejected[name] = *kafkaproto.Message(err)
	}
	report.Breaches = slices.DeleteFunc(trial.Breaches, func(breach limit.Breach) bool {
		if breach.Topic == "" {
			return !r.seesPrefix(breach.Prefix)
		}
		return r.hides(breach.Topic)
	})

	for _, l := range img.Limits().All() {
		if r.seesPrefix(l.Prefix) {
			report.Limits = append(report.Limits, UseOf(img, l))
		}
	}
	if q.Traffic && b.Node != nil && len(report.Limits) > 0 {
		b.addTraffic(r, img, report.Limits)
	}
	return report
}

// withLimits returns the image that replacing some limits would give.
func (r *Request) withLimits(limits map[string]map[string]string, env meta.Env) (*meta.Image, error) {
	img := r.broker.Controller.Image()
	if len(limits) == 0 {
		return img, nil
	}
	if err := r.check(acl.AlterConfigs, acl.Cluster()); err != nil {
		return nil, err
	}

	cmd := meta.AlterConfigs{Replace: true}
	for prefix, values := range limits {
		resource := meta.AlterResource{Type: meta.ResourceLimit, Name: prefix}
		for key, value := range values {
			resource.Ops = append(resource.Ops, meta.AlterOp{Name: key, Value: &value})
		}
		cmd.Resources = append(cmd.Resources, resource)
	}

	records, result, err := img.Execute(cmd, env)
	if err != nil {
		return nil, err
	}
	for _, row := range result.(meta.AlterConfigsResult).Resources {
		if row.Err != nil {
			return nil, row.Err
		}
	}
	return img.Apply(records...)
}

// UseOf counts the topics and partitions of a limit.
func UseOf(img *meta.Image, l *limit.Limit) prefixes.Use {
	use := prefixes.Use{Prefix: l.Prefix, Values: l.Values}
	for t := range img.Limited(l.Prefix) {
		use.Topics++
		use.Partitions += len(t.Partitions)
	}
	return use
}

// addTraffic averages the slots of the last minute that every broker has sampled.
func (b *Broker) addTraffic(r *Request, img *meta.Image, all []prefixes.Use) {
	q := samples.Query{Until: samples.LastSlot(b.Clock.Now()), Slots: trafficSlots, All: true}
	activity := b.Node.Activity(connContext{context.Background(), r.Conn}, q)

	var complete []int
	for slot, total := range activity.Rate(samples.BytesIn, "") {
		if total != samples.Unknown {
			complete = append(complete, slot)
		}
	}
	if len(complete) == 0 {
		return
	}

	rates := make(map[samples.Key]float64) // Its topics are prefixes.
	for _, series := range activity.Series {
		if series.Topic == "" || meta.IsInternal(series.Topic) {
			continue
		}
		for l := range img.Limits().Matching(series.Topic) {
			for _, slot := range complete {
				if slot < len(series.Values) {
					rates[samples.Key{Metric: series.Metric, Topic: l.Prefix}] += float64(max(series.Values[slot], 0)) / float64(len(complete))
				}
			}
		}
	}

	for i := range all {
		all[i].BytesIn = new(int64(rates[samples.Key{Metric: samples.BytesIn, Topic: all[i].Prefix}]))
		all[i].BytesOut = new(int64(rates[samples.Key{Metric: samples.BytesOut, Topic: all[i].Prefix}]))
	}
}

func (b *Broker) storedByPrefix(r *Request, _ calls.Empty) map[string]prefixes.Stored {
	all := make(map[string]prefixes.Stored)
	img := b.Controller.Image()
	for _, l := range img.Limits().All() {
		if r.seesPrefix(l.Prefix) {
			all[l.Prefix] = b.StoredUnder(img, l.Prefix)
		}
	}
	return all
}

// StoredUnder returns the bytes of this broker's replicas under a prefix. The objects of a partition count on its
// first replica, which unlike its leader is the same for all brokers.
func (b *Broker) StoredUnder(img *meta.Image, prefix string) (stored prefixes.Stored) {
	for t := range img.Limited(prefix) {
		for n, assigned := range t.Partitions {
			p := b.Engine.ByID(kafkaproto.PartitionID{Topic: t.ID, Partition: int32(n)})
			if p == nil || p.Offline() != nil {
				continue
			}
			stored.Disk += p.Size()
			if assigned.Replicas[0].Node == b.NodeID {
				stored.Bucket += p.Log().Remote().Bytes
			}
		}
	}
	return stored
}
