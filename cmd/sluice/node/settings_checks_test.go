package node

import (
	"errors"
	"fmt"
	"hash/crc32"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
)

// settingCheck shows that a setting takes effect on a running broker.
type settingCheck struct {
	value string
	// effect reports whether the brokers behave as the new value demands.
	effect func(*settingsRig) bool
	before func(*settingsRig) // runs before the change

	topic, static     map[string]string // other settings of the topic and the brokers
	brokers, replicas int               // 0 means 1
	onBroker          kafkaproto.NodeID // the only broker to change; 0 means all

	listener  bool // checked by limitsConnections instead of effect
	immutable bool // fixed when the topic is created, so the change must be rejected
}

var (
	compactedTopic = map[string]string{"cleanup.policy": "compact"}
	relaxedTopic   = map[string]string{"sluice.durability": "relaxed"}
	withBalancer   = map[string]string{"sluice.balancer.enable": "true"}
)

var settingChecks = map[string]*settingCheck{
	"compression.type":                {value: "gzip", effect: func(r *settingsRig) bool { return storeSample(r).Codec() == batch.Gzip }},
	"compression.gzip.level":          levelCheck("gzip", "1"),
	"compression.lz4.level":           levelCheck("lz4", "1"),
	"compression.zstd.level":          levelCheck("zstd", "1"),
	"sluice.compression.validate":     {value: "false", effect: acceptsWrongCount},
	"max.message.bytes":               {value: "1000", effect: rejectsRecord(batch.None, 0)},
	"max.decompressed.message.bytes":  {value: "1000", effect: rejectsRecord(batch.Gzip, 0)},
	"message.timestamp.after.max.ms":  {value: "1000", effect: rejectsRecord(batch.None, time.Minute)},
	"message.timestamp.before.max.ms": {value: "1000", effect: rejectsRecord(batch.None, -time.Minute)},
	"message.timestamp.type": {value: "LogAppendTime", effect: func(r *settingsRig) bool {
		return storeSample(r).TimestampType() == batch.LogAppendTime
	}},

	"sluice.durability": {value: "relaxed", effect: negate(syncsSoon)},
	"flush.messages":    {value: "2", topic: relaxedTopic, effect: syncsSoon},
	"flush.ms":          {value: "100", topic: relaxedTopic, effect: syncsSoon},

	"segment.bytes":        {value: "1048576", effect: rollsAfter(0, 600_000)},
	"segment.ms":           {value: "1000", effect: rollsAfter(2*time.Second, 1)},
	"segment.jitter.ms":    {value: "600000", topic: map[string]string{"segment.ms": "600000"}, effect: rollsBeforeTenMinutes},
	"segment.index.bytes":  {value: "64", topic: map[string]string{"index.interval.bytes": "1"}, effect: fillsIndex},
	"index.interval.bytes": {value: "1", topic: map[string]string{"segment.index.bytes": "64"}, effect: fillsIndex},
	"index.keys":           {value: "key", effect: buildsKeyIndex},
	"retention.bytes":      {value: "1", effect: dropsFirstRecord},
	"retention.ms":         {value: "1000", effect: dropsFirstRecord},
	"file.delete.delay.ms": {value: "1000", effect: removesFilesSoon},

	"cleanup.policy":                 {value: "compact", effect: dropsFirstRecord},
	"delete.retention.ms":            {value: "1000", topic: compactedTopic, effect: dropsTombstone},
	"min.cleanable.dirty.ratio":      {value: "1", topic: compactedTopic, effect: negate(dropsFirstRecord)},
	"min.compaction.lag.ms":          {value: "3600000", topic: compactedTopic, effect: negate(dropsFirstRecord)},
	"log.cleaner.backoff.ms":         {value: "3600000", topic: compactedTopic, effect: negate(dropsFirstRecord)},
	"log.cleaner.dedupe.buffer.size": {value: "1024", topic: compactedTopic, effect: cleansInSeveralPasses},
	"max.compaction.lag.ms": {value: "1000", effect: dropsFirstRecord,
		topic: map[string]string{"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "1"}},
	// Raising the rate must also speed up the pass that is running.
	"log.cleaner.io.max.bytes.per.second": {value: "1000000", topic: compactedTopic, effect: dropsFirstRecord,
		static: map[string]string{"log.cleaner.io.max.bytes.per.second": "10"}, before: func(r *settingsRig) { dropsFirstRecord(r) }},

	"producer.id.expiration.ms": {value: "1000", before: addProducer, effect: func(r *settingsRig) bool {
		time.Sleep(11 * time.Minute)
		return len(r.log().Producers()) == 0
	}},
	"sluice.partition.max.producers": {value: "1", before: addProducer, effect: func(r *settingsRig) bool {
		return errors.Is(produceAs(r, 2), kerr.PolicyViolation)
	}},

	"max.connections":                  {value: "1", listener: true},
	"max.connections.per.ip":           {value: "1", listener: true},
	"max.connections.per.ip.overrides": {value: "127.0.0.1:1", listener: true},

	"view.source": {value: "other", immutable: true},
	"view.filter": {value: "key = 'a'", immutable: true},

	"min.insync.replicas":                 {value: "3", brokers: 3, replicas: 3, effect: needsThirdReplica},
	"leader.replication.throttled.rate":   {value: "1000", brokers: 3, effect: reassignsSlowly},
	"follower.replication.throttled.rate": {value: "1000", brokers: 3, effect: reassignsSlowly},
	"sluice.balancer.bytes.per.second":    {value: "1000", brokers: 3, effect: reassignsSlowly},
	"sluice.balancer.enable":              {value: "true", brokers: 3, effect: spreadsReplicas},
	"sluice.broker.drain":                 {value: "true", onBroker: 3, brokers: 4, replicas: 3, static: withBalancer, effect: emptiesBroker3},
	"sluice.balancer.lost.after.ms": {value: "1000", brokers: 4, replicas: 3, static: withBalancer, effect: func(r *settingsRig) bool {
		r.stops[2]()
		return emptiesBroker3(r)
	}},
}

func negate(effect func(*settingsRig) bool) func(*settingsRig) bool {
	return func(r *settingsRig) bool { return !effect(r) }
}

// storeSample writes the same record each time and returns its batch as stored.
func storeSample(r *settingsRig) batch.Batch {
	r.write(keyed("k", 50_000))
	return r.stored(r.log().EndOffset() - 1)
}

func levelCheck(codec, level string) *settingCheck {
	return &settingCheck{
		value: level, topic: map[string]string{"compression.type": codec},
		before: func(r *settingsRig) { r.baseline = int64(len(storeSample(r))) },
		effect: func(r *settingsRig) bool { return int64(len(storeSample(r))) != r.baseline },
	}
}

func rejectsRecord(codec batch.Codec, skew time.Duration) func(*settingsRig) bool {
	return func(r *settingsRig) bool {
		rec := keyed("k", 2000)
		rec.Timestamp += skew.Milliseconds()
		return r.produce(r.build(batch.BuilderOptions{Codec: codec}, rec)) != nil
	}
}

// acceptsWrongCount sends a compressed batch whose header counts one of its two records.
func acceptsWrongCount(r *settingsRig) bool {
	var b kmsg.RecordBatch
	r.must(b.ReadFrom(r.build(batch.BuilderOptions{Codec: batch.Gzip}, keyed("a", 500), keyed("b", 500))))
	b.NumRecords, b.LastOffsetDelta = 1, 0
	const afterCRC = 21
	b.CRC = int32(crc32.Checksum(b.AppendTo(nil)[afterCRC:], crc32.MakeTable(crc32.Castagnoli)))
	return r.produce(b.AppendTo(nil)) == nil
}

func syncsSoon(r *settingsRig) bool {
	r.write(keyed("a", 1), keyed("b", 1))
	time.Sleep(200 * time.Millisecond)
	return r.log().SyncedOffset() == r.log().EndOffset()
}

func rollsAfter(pause time.Duration, size int) func(*settingsRig) bool {
	return func(r *settingsRig) bool {
		r.write(keyed("k", size))
		time.Sleep(pause)
		r.write(keyed("k", size))
		return r.log().Segments() > 1
	}
}

// rollsBeforeTenMinutes writes a record exactly segment.ms after the first, so that any jitter causes a roll.
func rollsBeforeTenMinutes(r *settingsRig) bool {
	rec := keyed("k", 1)
	rec.Timestamp = r.stored(0).MaxTimestamp() + 600_000
	r.write(rec)
	return r.log().Segments() > 1
}

// fillsIndex rolls first: a segment keeps the index settings that it was created with.
func fillsIndex(r *settingsRig) bool {
	r.must(r.log().Roll())
	for range 20 {
		r.write(keyed("k", 1))
	}
	return r.log().Segments() > 2
}

// sealAndWait starts a new segment and gives retention, the cleaner and the key indexer time to run.
func sealAndWait(r *settingsRig) {
	r.must(r.log().Roll())
	r.write(keyed("active", 1))
	time.Sleep(time.Minute)
}

func buildsKeyIndex(r *settingsRig) bool {
	sealAndWait(r)
	return r.hasFile(r.log().Dir(), ".key")
}

// dropsFirstRecord overwrites the key at offset 0, in a batch with more keys than a tiny dedupe buffer holds.
func dropsFirstRecord(r *settingsRig) bool {
	var records []batch.Record
	for i := range 1000 {
		records = append(records, keyed(fmt.Sprint(i), 1))
	}
	r.write(append(records, keyed("first", 1))...)
	sealAndWait(r)
	return r.log().StartOffset() > 0 || r.stored(0).BaseOffset() > 0
}

func cleansInSeveralPasses(r *settingsRig) bool {
	return dropsFirstRecord(r) && r.cleanerPasses.Load() > 1
}

func dropsTombstone(r *settingsRig) bool {
	r.write(keyed("first", 0))
	sealAndWait(r)
	r.write(keyed("k", 1000)) // makes the log dirty enough for a second pass
	sealAndWait(r)
	return r.stored(1).BaseOffset() > 1
}

func removesFilesSoon(r *settingsRig) bool {
	_, err := r.brokers[0].Controller.Do(meta.DeleteTopics{Topics: []meta.TopicRef{{Name: "t"}}})
	r.must(err)
	time.Sleep(5 * time.Second)
	return !r.hasFile("/data", "t-0")
}

func produceAs(r *settingsRig, id kafkaproto.ProducerID) error {
	return r.produce(r.build(batch.BuilderOptions{Producer: &batch.Producer{ID: id}}, keyed("k", 1)))
}

func addProducer(r *settingsRig) { r.must(produceAs(r, 1)) }

func needsThirdReplica(r *settingsRig) bool {
	r.stops[2]()
	time.Sleep(5 * time.Second)
	return errors.Is(produceAs(r, 1), kerr.NotEnoughReplicas)
}

// reassignsSlowly adds a replica that needs a snapshot, which both the sender's and the receiver's rate limit.
func reassignsSlowly(r *settingsRig) bool {
	r.must(r.log().Roll())
	r.write(keyed("k", 500_000))
	r.must(r.log().Roll())
	r.must(r.log().DeleteRecords(1))
	time.Sleep(5 * time.Second) // retention deletes the first segment
	_, err := r.brokers[0].Controller.Do(meta.AlterPartitionReassignments{Partitions: []meta.ReassignPartition{
		{Topic: "t", Replicas: []kafkaproto.NodeID{1, 2}},
	}})
	r.must(err)
	time.Sleep(15 * time.Second)
	return !r.image().Topic("t").Partitions[0].Settled()
}

func spreadsReplicas(r *settingsRig) bool {
	for i := range 8 {
		r.create(fmt.Sprint("other", i), nil, 1)
	}
	return !emptiesBroker3(r)
}

func emptiesBroker3(r *settingsRig) bool {
	time.Sleep(time.Minute)
	replicas, _ := r.image().ReplicasOn(3)
	return replicas == 0
}
