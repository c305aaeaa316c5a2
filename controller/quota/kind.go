package quota

import (
	"math"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
)

// Kind is the resource that a quota limits.
type Kind int

// The kinds of quotas. Connections applies to IP addresses, and the others to users and client ids.
const (
	Produce Kind = iota
	Fetch
	RequestTime
	Mutations
	Connections
)

var keys = [...]string{
	"producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate", "connection_creation_rate",
}

// String returns Kafka's configuration key.
func (k Kind) String() string { return keys[k] }

// Limits holds the quotas of one entity, indexed by Kind. Zero means that the quota is not set.
type Limits [len(keys)]float64

// Set validates a decimal value and stores it under a key. A nil value removes the quota.
func (l *Limits) Set(e Entity, key string, value *string) error {
	kind := Kind(slices.Index(keys[:], key))
	if value == nil {
		if kind >= 0 {
			l[kind] = 0
		}
		return nil
	}
	if kind < 0 || (kind == Connections) != e.IP.IsSet() {
		return invalid("%.80q is not a quota of %s", key, e)
	}
	v, err := strconv.ParseFloat(*value, 64)
	if err != nil || v <= 0 || math.IsNaN(v) || math.IsInf(v, 0) {
		return invalid("Quota %s must be a finite number greater than 0", key)
	}
	if kind != RequestTime && kind != Mutations {
		limit := int64(math.MaxInt64)
		if kind == Connections {
			limit = math.MaxInt32
		}
		if v != math.Trunc(v) || v > float64(limit) {
			return invalid("Quota %s must be a whole number of at most %d", key, limit)
		}
	}
	l[kind] = v
	return nil
}

// Values returns the quotas that are set, as decimals by key.
func (l *Limits) Values() map[string]string {
	values := map[string]string{}
	for kind, v := range l {
		if v != 0 {
			values[keys[kind]] = strconv.FormatFloat(v, 'f', -1, 64)
		}
	}
	return values
}

func invalid(format string, args ...any) error {
	return kafkaproto.Faultf(kerr.InvalidRequest, format, args...)
}
