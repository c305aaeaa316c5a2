package partitioning

import (
	"context"
	"fmt"
	"hash/crc32"
	"hash/fnv"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/browse"
	"github.com/sluicelog/sluice/cmd/sluice/ops/erasure"
)

const (
	// keySample is how many records show which partitioner has filled a topic.
	keySample = 200
	// patience bounds the retries of the check, which is optional.
	patience = 5 * time.Second
)

// Partitioner is the rule by which a client library places a key by default.
type Partitioner struct {
	Name  string
	Place kgo.PartitionerHasher
	// Chosen is true if the user has named it. Check then only warns.
	Chosen bool
}

var partitioners = []Partitioner{
	{Name: "java", Place: func(key []byte, partitions int) int { // murmur2
		return kgo.StickyKeyPartitioner(nil).ForTopic("").Partition(&kgo.Record{Key: key}, partitions)
	}},
	{Name: "librdkafka", Place: func(key []byte, partitions int) int {
		return int(crc32.ChecksumIEEE(key) % uint32(partitions))
	}},
	{Name: "sarama", Place: func(key []byte, partitions int) int {
		hash := fnv.New32a()
		_, _ = hash.Write(key) // A hash does not fail.
		signed := int(int32(hash.Sum32()) % int32(partitions))
		return max(signed, -signed)
	}},
}

// Names lists the partitioners. The first is the default.
func Names() (names []string) {
	for _, p := range partitioners {
		names = append(names, p.Name)
	}
	return names
}

// Named returns the partitioner that a user has chosen, or the default for "".
func Named(parameter, name string) (Partitioner, error) {
	if name == "" {
		return partitioners[0], nil
	}
	at := slices.Index(Names(), strings.ToLower(name))
	if at < 0 {
		return Partitioner{}, ops.Errorf(ops.Invalid, "invalid %s %.40q: must be one of %s", parameter, name, strings.Join(Names(), ", "))
	}

	p := partitioners[at]
	p.Chosen = true
	return p, nil
}

// MisfitError rejects the default partitioner for a compacted topic that another one has filled.
type MisfitError struct {
	Topic string
	// Fitting is the partitioner that the user should choose.
	Fitting string
}

func (e *MisfitError) Error() string {
	return "new records would not replace those of compacted topic " + e.Topic + ", whose keys are placed differently"
}

// Check samples a compacted topic, in which a record replaces only those of its own partition. It returns a warning, or
// an error with a *MisfitError in its chain. A producer that may not read the topic passes.
func (p Partitioner) Check(ctx context.Context, c *ops.Client, topic string, partitions int) (warning string, err error) {
	if partitions < 2 {
		return "", nil
	}
	keyed := sample(ctx, c, topic)
	misplaced := p.misplaced(keyed, partitions)
	if misplaced == 0 {
		return "", nil
	}

	advice := "no partitioner fits all of them"
	if at := slices.IndexFunc(partitioners, func(p Partitioner) bool { return p.misplaced(keyed, partitions) == 0 }); at >= 0 {
		advice = "the partitioner " + partitioners[at].Name + " fits all of them"
		if !p.Chosen {
			return "", ops.Errorf(ops.Conflict, "%w", &MisfitError{Topic: topic, Fitting: partitioners[at].Name})
		}
	}
	return fmt.Sprintf("%d of %s of compacted topic %s are not where the partitioner %s puts their keys, so new records would not replace them; %s",
		misplaced, wording.Count(int64(len(keyed)), "sampled record"), topic, p.Name, advice), nil
}

// sample returns some records with keys, or none unless the topic is known to be compacted.
func sample(ctx context.Context, c *ops.Client, topic string) []browse.Record {
	ctx, cancel := ops.Optional(ctx)
	defer cancel()
	policy, err := erasure.Topic{Client: c, Name: topic, Patience: patience}.Policy(ctx)
	if err != nil || !policy.Compacted {
		return nil
	}

	page, err := browse.Read(ctx, c, browse.Query{Topic: topic, Limit: keySample})
	if err != nil {
		return nil
	}
	return slices.DeleteFunc(page.Records, func(r browse.Record) bool { return len(r.Key) == 0 })
}

// misplaced counts the records that the partitioner would put elsewhere.
func (p Partitioner) misplaced(keyed []browse.Record, partitions int) (n int) {
	for _, r := range keyed {
		if p.Place(r.Key, partitions) != int(r.ID.Partition) {
			n++
		}
	}
	return n
}

// Assign gives each record that has a key and the partition -1 its partition.
func (p Partitioner) Assign(all []*kgo.Record, partitions int) {
	for _, r := range all {
		if ByKey(r) {
			r.Partition = int32(p.Place(r.Key, partitions))
		}
	}
}

// ByKey reports whether the key of a record decides its partition.
func ByKey(r *kgo.Record) bool { return r.Partition < 0 && r.Key != nil }
