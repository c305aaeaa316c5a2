package meta

import (
	"iter"
	"maps"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/limit"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

const (
	// ResourceLimit is the resource of AlterConfigs that holds the limit of a prefix. Kafka has no such type.
	ResourceLimit ResourceType = 83

	maxLimits = 1000
)

// limitRecord replaces the limit of a prefix. Without values it removes the limit.
type limitRecord struct {
	Prefix string            `json:"prefix"`
	Values map[string]string `json:"values,omitempty"`
}

func (limitRecord) form() (string, int) { return "LIMIT_RECORD", 0 }

func (r limitRecord) apply(i *Image) error {
	i.limits = i.limits.With(r.Prefix, r.Values)
	return nil
}

// Limits returns the limits by prefix.
func (i *Image) Limits() *limit.Set { return i.limits }

// Limited yields the topics that count under a prefix. Views and the brokers' internal topics do not.
func (i *Image) Limited(prefix string) iter.Seq[*Topic] {
	return func(yield func(*Topic) bool) {
		for t := range treeFrom(i.byName, prefix) {
			if !strings.HasPrefix(t.Name, prefix) {
				return
			}
			if isLimited(t.Name, t.Config) && !yield(t) {
				return
			}
		}
	}
}

func isLimited(name string, settings map[string]string) bool {
	return !IsInternal(name) && name != SchemasTopic && !isView(settings)
}

func (e *execution) alterLimit(r AlterResource, replace bool) (Record, error) {
	if err := e.image.FeatureLevel().Require(feature.Level14, "A limit"); err != nil {
		return nil, err
	}
	isIllegal := func(r rune) bool { return !legal(r) }
	if len(r.Name) > MaxTopicName || strings.ContainsFunc(r.Name, isIllegal) {
		return nil, kafkaproto.Faultf(kerr.InvalidRequest,
			"No topic name begins with %.80q: a prefix has only letters, digits, '.', '_' and '-', and no wildcard.", r.Name)
	}

	old := e.image.limits.Values(r.Name)
	next, err := altered(old, r.Ops, replace, keyRules{list: func(string) bool { return false }, canonical: limit.Canonical})
	if err != nil || maps.Equal(old, next) {
		return nil, err
	}

	if old == nil {
		e.newLimits++
	}
	if old == nil && e.image.limits.Len()+e.newLimits > maxLimits {
		return nil, kafkaproto.Faultf(kerr.PolicyViolation, "The cluster has the maximum of %d limits.", maxLimits)
	}
	return limitRecord{Prefix: r.Name, Values: next}, nil
}

// limitChecker returns the checker of the command, which counts what the command has added.
func (e *execution) limitChecker() *limit.Checker {
	if e.limits == nil {
		e.limits = &limit.Checker{Limits: e.image.limits, Defaults: e.layers, Partitions: e.image.limitedPartitions}
	}
	return e.limits
}

func (i *Image) limitedPartitions(prefix string) (total int) {
	for t := range i.Limited(prefix) {
		total += len(t.Partitions)
	}
	return total
}

// admit is where every change of a topic by a client meets the limits. A new topic has no old state.
func (e *execution) admit(old *Topic, next limit.Topic) error {
	switch {
	case e.image.limits.Len() == 0 || !isLimited(next.Name, next.Config):
		return nil
	case old == nil:
		return e.limitChecker().Admit(nil, next)
	}
	return e.limitChecker().Admit(new(old.judged()), next)
}

// judged returns the topic as limits see it.
func (t *Topic) judged() limit.Topic {
	return limit.Topic{Name: t.Name, Partitions: len(t.Partitions), Replicas: judgedReplicas(t.Partitions, t.provisional), Config: t.Config}
}

// judgedReplicas counts a provisional topic with the replicas that it will get.
func judgedReplicas(all []Partition, provisional bool) int {
	if provisional {
		return safeReplication
	}

	least := 0
	for n, p := range all {
		if replicas := len(p.Target()); n == 0 || replicas < least {
			least = replicas
		}
	}
	return least
}

func (e *execution) admitTopic(r topicRecord) error {
	replicas := judgedReplicas(r.Partitions, r.Provisional)
	return e.admit(nil, limit.Topic{Name: r.Name, Partitions: len(r.Partitions), Replicas: replicas, Config: r.Config})
}

func (e *execution) admitGrowth(t *Topic, r partitionsRecord) error {
	next := t.judged()
	next.Partitions += len(r.Partitions)
	return e.admit(t, next)
}

func (e *execution) admitSettings(t *Topic, r topicConfigRecord) error {
	next := t.judged()
	next.Config = changed(t.Config, r.Set, r.Delete)
	return e.admit(t, next)
}

// admitReplicas judges one partition's new assignment. A move that keeps or adds replicas may be a repair, and passes.
// So does each move of the balancer, which alone names a version.
func (e *execution) admitReplicas(t *Topic, p Partition, r ReassignPartition) error {
	mayRepair := len(r.Replicas) >= len(p.Target()) || r.IfVersion > 0
	if mayRepair || !isLimited(t.Name, t.Config) {
		return nil
	}

	old := limit.Topic{Name: t.Name, Replicas: len(p.Target()), Config: t.Config}
	next := old
	next.Replicas = len(r.Replicas)
	return e.limitChecker().Admit(&old, next)
}
