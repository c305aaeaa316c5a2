package removal

import (
	"maps"
	"slices"
	"strings"
	"time"
)

// Confirmed is the value of an operation DELETE of IncrementalAlterConfigs whose effect a user has confirmed. Kafka and
// older releases ignore that value, so it needs no feature level.
const Confirmed = "sluice:confirmed"

// Delay is how long a setting still keeps records after an unconfirmed removal.
const Delay = 24 * time.Hour

// Settings are the removed settings of one resource. They never change, and nil means none.
type Settings struct {
	Values map[string]string `json:"values,omitempty"`
	// AtMs is the time of the latest removal, which begins the delay again for the earlier ones.
	AtMs int64 `json:"atMs,omitempty"`
}

// All returns the values. The map must not be changed.
func (s *Settings) All() map[string]string {
	if s == nil {
		return nil
	}
	return s.Values
}

// Without returns the settings that have no new value, or nil if none is left.
func (s *Settings) Without(set map[string]string) *Settings {
	left := maps.Clone(s.All())
	for name := range set {
		delete(left, name)
	}
	if len(left) == 0 {
		return nil
	}
	return &Settings{Values: left, AtMs: s.AtMs}
}

// String lists the settings with their values.
func (s *Settings) String() string {
	var lines []string
	for _, name := range slices.Sorted(maps.Keys(s.All())) {
		lines = append(lines, name+"="+s.Values[name])
	}
	return strings.Join(lines, ", ")
}

// Ref names the Settings of a topic, of a broker or of the cluster, as they were at one time.
type Ref struct {
	// Topic is empty for a broker or the cluster, and Broker for a topic or the cluster.
	Topic, Broker string
	AtMs          int64
}

// Defaults are the removed settings that the topics on one broker still inherit.
type Defaults struct{ Cluster, Broker map[string]string }

// Equal reports whether both have the same values.
func (d Defaults) Equal(other Defaults) bool {
	return maps.Equal(d.Cluster, other.Cluster) && maps.Equal(d.Broker, other.Broker)
}

// Waiting has the removed values that still keep the records of one topic on one broker. DescribeConfigs sends it.
type Waiting struct {
	Topic   map[string]string `json:"topic,omitempty"`
	Broker  map[string]string `json:"broker,omitempty"`
	Cluster map[string]string `json:"cluster,omitempty"`
}
