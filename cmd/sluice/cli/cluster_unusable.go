package cli

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
)

// missed names the topics of which a broker has a replica that is not in sync.
func (v *clusterView) missed(broker int32) []string {
	var topics []string
	for i := range v.partitions {
		p := &v.partitions[i]
		if slices.Contains(p.replicas, broker) && (p.leader < 0 || !slices.Contains(p.inSync, broker)) && !slices.Contains(topics, p.topic) {
			topics = append(topics, p.topic)
		}
	}
	return topics
}

// askUnusable asks a broker which of its replicas of some topics it cannot use, as their logs are damaged. Of those that
// nobody leads no other broker knows it.
func askUnusable(ctx context.Context, at *kgo.Broker, broker int32, topics []string) map[tp]bool {
	if len(topics) == 0 {
		return nil
	}
	now, err := partitionsAt(ctx, at, topics)
	if err != nil {
		return nil
	}
	out := make(map[tp]bool)
	for id, p := range now {
		if slices.Contains(p.OfflineReplicas, broker) {
			out[id] = true
		}
	}
	return out
}

// unusable are the brokers that cannot use their replica of a partition.
func (v *clusterView) unusable(p *partitionView) []int32 {
	var out []int32
	for _, b := range v.brokers {
		if b.unusable[p.tp] && slices.Contains(p.replicas, b.id) {
			out = append(out, b.id)
		}
	}
	return out
}

// unusableSymptom tells of the replicas that a broker cannot use; false when there are none.
func (v *clusterView) unusableSymptom(b brokerView) (symptom, bool) {
	s := symptom{Kind: "replica_unusable", Brokers: []int32{b.id}, Partitions: []string{}}
	for _, p := range v.where(func(p *partitionView) bool { return b.unusable[p.tp] && slices.Contains(p.replicas, b.id) }) {
		s.Partitions = append(s.Partitions, p.String())
	}
	s.Text = fmt.Sprintf("broker %d has an offline replica of %s because of log corruption: %s", b.id,
		count(int64(len(s.Partitions)), "partition"), someOf(s.Partitions))
	return s, len(s.Partitions) > 0
}

// lost tells whether a partition's raft group has no majority of usable replicas left, brokers that are down being
// taken for well: it will not heal by itself.
func (v *clusterView) lost(p *partitionView) bool {
	bad := len(v.unusable(p))
	return bad > 0 && len(p.wanted())-bad <= len(p.wanted())/2
}

// repairs says what is to be done about replicas that cannot be used.
func (v *clusterView) repairs() []string {
	var out []string
	healing := 0
	for _, p := range v.where(func(p *partitionView) bool { return !v.lost(p) }) {
		healing += len(v.unusable(p))
	}
	if healing > 0 {
		out = append(out, fmt.Sprintf("wait until %s rebuilt from the healthy replicas; "+
			"if there is no progress, check the broker logs",
			map[bool]string{true: "the corrupt replica is", false: "the corrupt replicas are"}[healing == 1]))
	}
	left := make(map[string][]string) // by the brokers whose replicas are whole
	var order []string
	for _, p := range v.where(v.lost) {
		whole := ids(slices.DeleteFunc(p.wanted(), func(id int32) bool { return slices.Contains(v.unusable(p), id) }))
		if left[whole] == nil {
			order = append(order, whole)
		}
		left[whole] = append(left[whole], p.String())
	}
	for _, whole := range order {
		names := left[whole]
		if whole == "" {
			out = append(out, fmt.Sprintf("restore %s from a backup, because every replica is corrupt; "+
				"see \"Corruption\" in docs/operations.md", someOf(names)))
			continue
		}
		out = append(out, fmt.Sprintf("force a quorum on broker %s for %s, because too few replicas are intact (may "+
			"lose data): stop the broker, run \"sluice log survive\" on the partition directories and restart it; "+
			"see \"Corruption\" in docs/operations.md", whole, someOf(names)))
	}
	return out
}
