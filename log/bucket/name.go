package bucket

import (
	"cmp"
	"fmt"
	"strconv"

	"github.com/sluicelog/sluice/kafkaproto"
)

// The suffixes of a partition's objects.
const (
	DataSuffix     = ".data"
	ManifestSuffix = ".manifest"
)

// CheckPrefix begins the keys of the objects that test a store. They hold no data, and an interrupted test leaves some behind.
const CheckPrefix = "check/"

// TransitPrefix begins the keys of the objects that carry Raft's appends between brokers. Nothing stored refers to them.
const TransitPrefix = "transit/"

// Partition identifies a partition in the bucket.
type Partition struct {
	Topic kafkaproto.TopicID
	Index int32
}

// Prefix is the common start of the partition's keys.
func (p Partition) Prefix() string { return fmt.Sprintf("topics/%s/%d/", p.Topic, p.Index) }

// DataKey is the key of a data object.
func (p Partition) DataKey(n Name) string { return p.Prefix() + n.String() + DataSuffix }

// ManifestKey is the key of a manifest.
func (p Partition) ManifestKey(n Name) string { return p.Prefix() + n.String() + ManifestSuffix }

// Name is the Raft term of the leader that wrote an object, and a counter that rises with each attempt in that term.
// The zero Name names nothing.
type Name struct{ Term, Counter uint64 }

// String has a fixed width, so that keys sort as names do.
func (n Name) String() string { return fmt.Sprintf("%016x-%016x", n.Term, n.Counter) }

// Compare orders names by term, then by counter.
func (n Name) Compare(o Name) int {
	return cmp.Or(cmp.Compare(n.Term, o.Term), cmp.Compare(n.Counter, o.Counter))
}

// ParseName is the inverse of Name.String.
func ParseName(s string) (Name, bool) {
	if len(s) != 33 {
		return Name{}, false
	}
	term, err1 := strconv.ParseUint(s[:16], 16, 64)
	counter, err2 := strconv.ParseUint(s[17:], 16, 64)
	n := Name{term, counter}
	return n, err1 == nil && err2 == nil && n.String() == s
}
