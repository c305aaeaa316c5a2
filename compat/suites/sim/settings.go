package sim

import (
	"cmp"
	"fmt"
	"maps"
	"strconv"
	"sync"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
)

const minInSyncKey = "min.insync.replicas"

// staticSettings are the settings of every broker. Metadata snapshots and retention checks are frequent, so that a short
// run sees many. The scrubber is off because it has its own goroutine.
func (w *World) staticSettings() *config.Static {
	if w.balancing {
		return balancingSettings()
	}
	if w.hasFullDisks() {
		values := map[string]string{balancerKey: "false"}
		if w.hasBucket() {
			values = bucketSettings()
		}
		values["sluice.disk.reserve.bytes"] = fmt.Sprint(smallReserve)
		return newSettings(values)
	}
	if w.hasBucket() {
		return tieredSettings()
	}
	if w.hasOutage() {
		return outageSettings()
	}
	return fixedSettings()
}

var (
	fixedSettings  = sync.OnceValue(func() *config.Static { return newSettings(map[string]string{balancerKey: "false"}) })
	outageSettings = sync.OnceValue(func() *config.Static {
		return newSettings(map[string]string{
			balancerKey: "false", "sluice.disk.reserve.bytes": fmt.Sprint(4 << 20), "replica.lag.time.max.ms": "30000",
		})
	})
	balancingSettings = sync.OnceValue(func() *config.Static {
		return newSettings(map[string]string{"broker.session.timeout.ms": "2000", "sluice.balancer.lost.after.ms": "1000"})
	})
)

func newSettings(overrides map[string]string) *config.Static {
	values := map[string]string{
		"metadata.log.max.record.bytes.between.snapshots": "1200",
		"log.retention.check.interval.ms":                 "1000",
		"log.segment.delete.delay.ms":                     "0",
		"replica.lag.time.max.ms":                         "10000",
		"transaction.two.phase.commit.enable":             "true",
		"log.cleaner.min.cleanable.ratio":                 "0.1",
		"log.cleaner.delete.retention.ms":                 "500",
		"sluice.scrub.interval.ms":                        "0",
		"sluice.disk.reserve.bytes":                       "0",
		"group.share.min.record.lock.duration.ms":         fmt.Sprint(lockDuration.Milliseconds()),
		"group.share.record.lock.duration.ms":             fmt.Sprint(lockDuration.Milliseconds()),
		"group.share.min.heartbeat.interval.ms":           "300",
		"group.share.heartbeat.interval.ms":               "300",
		"group.share.min.session.timeout.ms":              "2000",
		"group.share.session.timeout.ms":                  "2000",
		"group.share.assignment.interval.ms":              "100",
	}
	maps.Copy(values, overrides)
	s, _, err := config.NewStatic(config.Layer{Name: "sim", Values: values})
	if err != nil {
		panic(err)
	}
	return s
}

// newTopic is the request that creates a partition's topic.
func (p *Part) newTopic() meta.NewTopic {
	t := meta.NewTopic{Name: p.tp.Topic, Partitions: -1, Replication: -1, Assignment: []meta.Assignment{{Replicas: p.first}}}
	t.Config = append(t.Config, p.settings...)
	if p.minInSync > 0 {
		t.Config = append(t.Config, meta.ConfigValue{Name: minInSyncKey, Value: new(fmt.Sprint(p.minInSync))})
	}
	if p.relaxed {
		t.Config = append(t.Config, meta.ConfigValue{Name: "sluice.durability", Value: new("relaxed")})
	}
	return t
}

// changeSetting sets or deletes min.insync.replicas for the cluster, a broker or a topic, or retention.bytes for a topic.
func (w *World) changeSetting() {
	b := w.brokers[w.rng.IntN(len(w.brokers))]
	if !b.serving() {
		return
	}
	res := meta.AlterResource{Type: meta.ResourceBroker}
	key, value := minInSyncKey, strconv.Itoa(1+w.rng.IntN(3))
	switch w.rng.IntN(5) {
	case 0:
		res.Name = strconv.Itoa(int(b.node))
	case 1:
		key, value = "retention.bytes", strconv.Itoa(segmentBytes)
		fallthrough
	case 2:
		topics := w.userParts()[1:] // the admins count the versions of the first topic
		if len(topics) == 0 {
			return
		}
		res.Type, res.Name = meta.ResourceTopic, topics[w.rng.IntN(len(topics))].tp.Topic
	}
	res.Ops = []meta.AlterOp{{Name: key, Value: &value}}
	if w.rng.IntN(4) == 0 {
		res.Ops[0], value = meta.AlterOp{Name: key, Op: meta.OpDelete}, "its default"
	}
	w.Stats.Settings++
	w.command(b, meta.AlterConfigs{Resources: []meta.AlterResource{res}}, fmt.Sprintf("set %s of %q to %s", key, res.Name, value))
}

// minInSync is the min.insync.replicas that the broker must enforce. It is read from the raw metadata, independently of
// the code that resolves and applies settings.
func (b *Broker) minInSync(p *Part) int {
	n, err := strconv.Atoi(cmp.Or(
		b.image.Topic(p.tp.Topic).Config[minInSyncKey],
		b.image.BrokerConfig(strconv.Itoa(int(b.node)))[minInSyncKey],
		b.image.BrokerConfig("")[minInSyncKey],
		"1"))
	if err != nil {
		panic(err)
	}
	return n
}
