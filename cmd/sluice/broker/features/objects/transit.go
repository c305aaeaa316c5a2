package objects

import (
	"github.com/sluicelog/sluice/cmd/sluice/broker/features/objects/transit"
	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/memory"
)

// Transit replicates through the bucket. It also runs without one, to report why a topic's records go directly.
var Transit = host.Feature{
	Name: "replication through the bucket", Phase: host.BeforePartitions, Metrics: transit.Metrics, Start: startTransit,
}

func startTransit(env *host.Env) host.Part {
	if !env.Peers.Clustered() {
		return nil
	}

	guard, ctl := host.Find[*Storage](env.Parts).guard, env.Controller
	o := transit.Options{
		Clock: env.Clock, Logger: env.Logger.With("component", "transit"), Random: env.Random, Tasks: env.Tasks, Peers: env.Peers,
		Raft: env.Engine, Memory: memory.TransitBytes(), Owned: guard.Owned, Jobs: env.Jobs,
		Rack:   func(id kafkaproto.NodeID) string { return rackOf(ctl.Image(), id) },
		Active: func() bool { return ctl.Leadership().Ready },
		InUse:  func() bool { return anyThroughBucket(ctl.Image()) },
	}
	if guard != nil {
		o.Bucket = guard
	}

	s := transit.Start(o)
	env.Engine.SetDetour(s.Detour())
	ctl.Subscribe(func(old, img *meta.Image) {
		for _, c := range meta.TopicChanges(old, img) {
			if c.New != nil && c.New.ThroughBucket() {
				s.NoteUse()
			}
		}
	})
	return s
}

func rackOf(img *meta.Image, id kafkaproto.NodeID) string {
	if n := img.Node(id); n != nil {
		return n.Rack
	}
	return ""
}

func anyThroughBucket(img *meta.Image) bool {
	for t := range img.Topics() {
		if t.ThroughBucket() {
			return true
		}
	}
	return false
}
