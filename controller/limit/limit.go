package limit

import (
	"iter"
	"maps"
	"slices"
	"strconv"
)

// The keys of a limit, other than the names of topic settings.
const (
	PartitionsKey = "max_partitions"
	ReplicasKey   = "min_replicas"
)

// Limit is the rules of one prefix. It never changes.
type Limit struct {
	Prefix string
	// Values are in the spelling of Canonical.
	Values map[string]string

	bounds map[string]bound // by topic setting, or ReplicasKey
}

// MaxPartitions returns the total that the topics may have, if the limit has one.
func (l *Limit) MaxPartitions() (total int, limited bool) {
	total, err := strconv.Atoi(l.Values[PartitionsKey])
	return total, err == nil
}

// Set is the limits of a cluster. It never changes, and nil is the empty set.
type Set struct{ byPrefix map[string]*Limit }

// With returns the set in which a prefix has these canonical values. Without values it has no limit.
func (s *Set) With(prefix string, values map[string]string) *Set {
	next := &Set{byPrefix: make(map[string]*Limit, s.Len()+1)}
	if s != nil {
		maps.Copy(next.byPrefix, s.byPrefix)
	}
	if len(values) == 0 {
		delete(next.byPrefix, prefix)
		return next
	}

	l := &Limit{Prefix: prefix, Values: values, bounds: make(map[string]bound)}
	for key, text := range values {
		switch key {
		case PartitionsKey:
		case ReplicasKey:
			l.bounds[key] = parseBound(key, text+RangeSeparator)
		default:
			l.bounds[key] = parseBound(key, text)
		}
	}
	next.byPrefix[prefix] = l
	return next
}

// Len returns the number of limits.
func (s *Set) Len() int {
	if s == nil {
		return 0
	}
	return len(s.byPrefix)
}

// Values returns the values of a prefix's limit, or nil. The caller must not change them.
func (s *Set) Values(prefix string) map[string]string {
	if s == nil || s.byPrefix[prefix] == nil {
		return nil
	}
	return s.byPrefix[prefix].Values
}

// All returns the limits in the order of their prefixes.
func (s *Set) All() []*Limit {
	if s == nil {
		return nil
	}

	var all []*Limit
	for _, prefix := range slices.Sorted(maps.Keys(s.byPrefix)) {
		all = append(all, s.byPrefix[prefix])
	}
	return all
}

// Matching yields the limits that cover a topic, the longest prefix first.
func (s *Set) Matching(topic string) iter.Seq[*Limit] {
	return func(yield func(*Limit) bool) {
		for n := len(topic); n >= 0 && s.Len() > 0; n-- {
			if l := s.byPrefix[topic[:n]]; l != nil && !yield(l) {
				return
			}
		}
	}
}

// deciding returns, for the replicas and each bounded setting of a topic, the limit with the longest prefix.
func (s *Set) deciding(topic string) map[string]*Limit {
	winners := make(map[string]*Limit)
	for l := range s.Matching(topic) {
		for key := range l.bounds {
			if winners[key] == nil {
				winners[key] = l
			}
		}
	}
	return winners
}
