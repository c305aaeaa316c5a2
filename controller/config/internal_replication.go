package config

import (
	"fmt"
	"strconv"

	"github.com/sluicelog/sluice/kafkaproto/feature"
)

var internalReplicationKeys = []string{
	"offsets.topic.replication.factor", "transaction.state.log.replication.factor", "share.coordinator.state.topic.replication.factor",
}

// ReplicationWarnings names the internal topics' replication factors that a cluster at a feature level does not reach.
func (s *Static) ReplicationWarnings(level feature.Level) (warnings []Warning) {
	if level >= feature.Level10 || len(s.seeds()) == 0 {
		return nil
	}

	for _, key := range internalReplicationKeys {
		var effect, price string
		switch factor, _ := strconv.Atoi(s.Get(key)); {
		case factor == 2:
			effect = "ONE REPLICA, which is lost with its disk; set 3, or"
			price = "; with only two brokers, its coordinators then stop whenever either broker is down"
		case factor > 3:
			effect = "at most three replicas; for more,"
		default:
			continue
		}
		warnings = append(warnings, Warning{Key: key, Text: fmt.Sprintf("%s=%s: a cluster below feature level %d gives this topic %s "+
			"finalize that level with `sluice cluster upgrade` (a new cluster has it)%s", key, s.Get(key), feature.Level10, effect, price)})
	}
	return warnings
}
