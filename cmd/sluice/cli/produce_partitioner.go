package cli

import (
	"hash/crc32"
	"hash/fnv"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/browse"
	"github.com/sluicelog/sluice/cmd/sluice/ops/erasure"
)

// keySample is how many records show which partitioner has filled a topic.
const keySample = 200

// partitioner is the rule by which a client library places a key by default.
type partitioner struct {
	name  string
	place kgo.PartitionerHasher
}

var partitioners = []partitioner{
	{name: "java", place: func(key []byte, partitions int) int { // murmur2
		return kgo.StickyKeyPartitioner(nil).ForTopic("").Partition(&kgo.Record{Key: key}, partitions)
	}},
	{name: "librdkafka", place: func(key []byte, partitions int) int {
		return int(crc32.ChecksumIEEE(key) % uint32(partitions))
	}},
	{name: "sarama", place: func(key []byte, partitions int) int {
		hash := fnv.New32a()
		_, _ = hash.Write(key) // A hash does not fail.
		signed := int(int32(hash.Sum32()) % int32(partitions))
		return max(signed, -signed)
	}},
}

func partitionerNames() (names []string) {
	for _, p := range partitioners {
		names = append(names, p.name)
	}
	return names
}

// choosePartitioner resolves --partitioner. With -J that flag also replaces the partitions of the lines.
func (o *produceFlags) choosePartitioner(given bool) error {
	at := slices.Index(partitionerNames(), strings.ToLower(o.partitionerName))
	switch {
	case at < 0:
		return usagef("invalid --partitioner %q: must be one of %s", o.partitionerName, strings.Join(partitionerNames(), ", "))
	case given && (o.partition >= 0 || strings.Contains(o.format, "%p")):
		return usagef("--partitioner cannot be combined with a partition from -p or -f")
	}

	o.partitioner = partitioners[at]
	o.partitionerSet = given
	o.partitionSet = o.partitionSet || given
	return nil
}

// misplaced counts the records that the partitioner would put elsewhere.
func (p partitioner) misplaced(keyed []browse.Record, partitions int) (n int) {
	for _, r := range keyed {
		if p.place(r.Key, partitions) != int(r.ID.Partition) {
			n++
		}
	}
	return n
}

// checkPartitioner samples a compacted topic, in which a record replaces only those of its own partition.
// It rejects the default partitioner if another one has filled the topic.
func (e *env) checkPartitioner(c *client, topic string, partitions int, o *produceFlags) error {
	ctx, cancel := ops.Optional(e.ctx)
	defer cancel()
	policy, err := erasure.Topic{Client: c.service(), Name: topic, Patience: lookBound}.Policy(ctx)
	if err != nil || !policy.Compacted {
		return nil
	}
	page, err := browse.Read(ctx, c.service(), browse.Query{Topic: topic, Limit: keySample})
	if err != nil { // A producer need not have Read.
		return nil
	}

	keyed := slices.DeleteFunc(page.Records, func(r browse.Record) bool { return len(r.Key) == 0 })
	misplaced := o.partitioner.misplaced(keyed, partitions)
	if misplaced == 0 {
		return nil
	}

	advice := "no --partitioner fits all of them"
	if at := slices.IndexFunc(partitioners, func(p partitioner) bool { return p.misplaced(keyed, partitions) == 0 }); at >= 0 {
		advice = "--partitioner " + partitioners[at].name + " fits all of them"
		if !o.partitionerSet {
			return failf(exitConflict, "new records would not replace those of compacted topic %s, whose keys are placed differently; "+
				"add --partitioner %s", topic, partitioners[at].name)
		}
	}
	e.warn("%d of %s of compacted topic %s are not where the partitioner %s puts their keys, so new records would not replace them; %s",
		misplaced, count(int64(len(keyed)), "sampled record"), topic, o.partitioner.name, advice)
	return nil
}
