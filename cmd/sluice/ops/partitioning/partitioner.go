package partitioning

import (
	"hash/crc32"
	"hash/fnv"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
)

// Partitioner is the rule by which a client library places a key by default.
type Partitioner struct {
	Name  string
	Place kgo.PartitionerHasher
	// Chosen is true if the user has named it. A Finding then has no refusal.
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
