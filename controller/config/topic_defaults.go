package config

// ControllerDefaults returns the broker settings that the active controller applies when it creates or deletes a topic.
func ControllerDefaults() []string {
	return []string{"num.partitions", "default.replication.factor", remoteDefaultKey, ProtectionKey}
}

// deletionKeys are the topic settings that DeletesMore compares and that have a broker default.
var deletionKeys = []string{"cleanup.policy", "delete.retention.ms", "min.compaction.lag.ms", "retention.ms", "retention.bytes"}

// TopicDefaults returns those of the ControllerDefaults and of the defaults of retention and compaction that are set.
func (s *Static) TopicDefaults() map[string]string {
	names := ControllerDefaults()
	for _, name := range deletionKeys {
		key, _ := TopicKey(name)
		for _, alias := range key.Aliases {
			names = append(names, alias.Name)
		}
	}

	values := make(map[string]string)
	for _, name := range names {
		if value, set := s.values[name]; set {
			values[name] = value
		}
	}
	return values
}

// StaticOf returns the static layer of another node from its TopicDefaults. The map must not be changed afterwards.
func StaticOf(defaults map[string]string) *Static { return &Static{values: defaults} }
