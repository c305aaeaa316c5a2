package config

import (
	"slices"
	"strconv"
	"strings"
)

// MisspeltRetentions maps each unknown key in whose place a default would delete records to the key that it stands for.
// It omits a key if that setting, or one that overrides that setting, has a value.
func (s *Static) MisspeltRetentions() map[string]string {
	found := make(map[string]string)
	for _, name := range s.Names() {
		if _, isKey := BrokerKey(name); isKey {
			continue
		}

		meant := NearestBrokerKey(name)
		if meant == "" && len(name) <= maxComparedName { // It may be a misspelt topic setting, such as retention.days.
			meant = NearestBrokerKey(nearest(name))
		}
		if s.defaultDeletes(meant) && !matchesDefault(meant, strings.TrimSpace(s.values[name])) {
			found[name] = meant
		}
	}
	return found
}

// DecidingKey returns the key with a value that decides in place of an unset broker key, or "" if the default does.
func (s *Static) DecidingKey(name string) string {
	for _, topicKey := range deletionKeys {
		key, _ := TopicKey(topicKey)
		if !slices.ContainsFunc(key.Aliases, func(a Alias) bool { return a.Name == name }) {
			continue
		}
		if at := slices.IndexFunc(key.Aliases, func(a Alias) bool { return s.values[a.Name] != "" }); at >= 0 {
			return key.Aliases[at].Name
		}
	}
	return ""
}

// defaultDeletes reports whether a broker key decides which records are deleted, and is neither set nor overridden.
func (s *Static) defaultDeletes(name string) bool {
	for _, topicKey := range deletionKeys {
		key, _ := TopicKey(topicKey)
		if at := slices.IndexFunc(key.Aliases, func(a Alias) bool { return a.Name == name }); at >= 0 {
			return !slices.ContainsFunc(key.Aliases[:at+1], func(a Alias) bool { return s.values[a.Name] != "" })
		}
	}
	return false
}

// matchesDefault reports whether the default of a broker key serves in place of a value. For a delay of compaction,
// a longer default does too. A limit of retention must be exact, because it may also keep a disk from filling.
func matchesDefault(name, value string) bool {
	key, _ := BrokerKey(name)
	if value == "" || value == key.Default {
		return true
	}

	asked, err := strconv.ParseInt(value, 10, 64)
	usual, _ := strconv.ParseInt(key.Default, 10, 64)
	return strings.HasPrefix(name, "log.cleaner.") && err == nil && asked >= 0 && asked <= usual
}
