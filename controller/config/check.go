package config

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/sluicelog/sluice/kafkaproto"
)

// crossCheck is for what one value alone does not show. It refuses what would quietly give less
// than was asked for: access control, encryption, replication.
func (s *Static) crossCheck() ([]Warning, error) {
	var errs []error
	add := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }

	if dirs := splitList(s.Get("log.dirs")); len(dirs) > 1 {
		add("log.dirs names %d directories (%s): one broker has one data directory; run one broker per disk, each with "+
			"its own node.id and ports and with broker.rack set to the host's name, or combine the disks with RAID or LVM", len(dirs), strings.Join(dirs, ", "))
	}
	if node, ok := s.values["node.id"]; ok {
		if broker, ok := s.values["broker.id"]; ok && broker != "-1" && broker != node {
			add("node.id %s and broker.id %s differ: set one of them", node, broker)
		}
	}
	if s.values[DrainKey] == "true" {
		add("%s cannot be set at startup: use sluice cluster drain on a registered broker", DrainKey)
	}
	s.checkSessions(add)
	if err := s.checkHTTP(); err != nil {
		errs = append(errs, err)
	}
	if set, err := s.listeners(); err != nil {
		errs = append(errs, err)
	} else if s.IsDedicatedController() {
		errs = append(errs, s.checkDedicatedController(set.client)...)
	}
	warnings, err := s.checkAuthorizer()
	if err != nil {
		errs = append(errs, err)
	}
	warnings = append(warnings, s.checkRemote(add)...)
	if s.Get(CordonKey) != "" {
		warnings = append(warnings, Warning{Key: CordonKey, Text: CordonKey + " has no effect in the static configuration; " +
			"set it on the running broker with kafka-configs.sh"})
	}
	if s.Get("default.replication.factor") == "2" {
		warnings = append(warnings, Warning{Key: "default.replication.factor", Text: "default.replication.factor=2: " +
			"while one replica is down, a partition has one copy or, without failover, is offline; use 3"})
	}
	if len(errs) == 0 {
		more, err := s.checkPeers()
		warnings = append(warnings, more...)
		if err != nil {
			errs = append(errs, err)
		}
	}
	if _, err := parseIPOverrides(s.Get("max.connections.per.ip.overrides")); err != nil {
		errs = append(errs, err)
	}
	return append(warnings, s.listenerWarnings()...), errors.Join(errs...)
}

// deriveClusterID replaces a cluster id that is not a UUID, which Kafka accepts and the metadata does not, with a hash
// of it. Data directories store the result, so the derivation must never change.
func (s *Static) deriveClusterID() []Warning {
	const key = "sluice.cluster.id"
	name := s.values[key]
	if _, err := kafkaproto.ParseTopicID(name); err == nil || name == "" {
		return nil
	}
	hash := sha256.Sum256([]byte(name))
	s.values[key] = kafkaproto.TopicID(hash[:16]).String()
	return []Warning{{Key: key, Text: fmt.Sprintf("the cluster id %.100q (CLUSTER_ID or %s) is not a base64 UUID, "+
		"so clients and tools see the id %s, which is derived from it", name, key, s.values[key])}}
}

func (s *Static) checkSessions(add func(format string, args ...any)) {
	low, _ := strconv.ParseInt(s.Get("group.min.session.timeout.ms"), 10, 64)
	high, _ := strconv.ParseInt(s.Get("group.max.session.timeout.ms"), 10, 64)
	if low > high {
		add("group.min.session.timeout.ms (%d) is above group.max.session.timeout.ms (%d)", low, high)
	}
}

// parseIPOverrides reads host:count pairs.
func parseIPOverrides(value string) (map[string]int, error) {
	overrides := make(map[string]int)
	for _, item := range strings.Split(value, ",") {
		if item = strings.TrimSpace(item); item == "" {
			continue
		}
		host, count, _ := strings.CutLast(item, ":")
		n, err := strconv.Atoi(strings.TrimSpace(count))
		if host == "" || err != nil || n < 0 {
			return nil, invalid("max.connections.per.ip.overrides", value, "not host:count pairs")
		}
		overrides[strings.Trim(host, "[]")] = n
	}
	return overrides, nil
}
