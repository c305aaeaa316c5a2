package config

import "maps"

// deletionKeys are the topic settings that DeletesMore compares and that have a broker default.
var deletionKeys = []string{"cleanup.policy", "delete.retention.ms", "min.compaction.lag.ms", "retention.ms", "retention.bytes"}

// ControllerDefaults returns the values of this file that the active controller would apply when it creates or deletes a topic.
func (s *Static) ControllerDefaults() map[string]string {
	return s.subset("num.partitions", "default.replication.factor", remoteDefaultKey, ProtectionKey)
}

// TopicDefaults returns the ControllerDefaults, and this file's defaults for retention and compaction.
func (s *Static) TopicDefaults() map[string]string {
	values := s.ControllerDefaults()
	for _, name := range deletionKeys {
		key, _ := TopicKey(name)
		for _, alias := range key.Aliases {
			maps.Copy(values, s.subset(alias.Name))
		}
	}
	return values
}

func (s *Static) subset(names ...string) map[string]string {
	values := make(map[string]string)
	for _, name := range names {
		if value, set := s.values[name]; set {
			values[name] = value
		}
	}
	return values
}
