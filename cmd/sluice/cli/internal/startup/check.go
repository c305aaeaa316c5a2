package startup

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicelog/sluice/controller/config"
)

// criticalKeys decide the bind address, the data directory, retention, security and replication.
var criticalKeys = []string{
	"listeners", "listener.security.protocol.map", "log.dirs", "log.retention.hours", "log.retention.ms",
	"authorizer.class.name", "ssl.client.auth", "default.replication.factor", "min.insync.replicas",
	"controller.quorum.voters", "controller.quorum.bootstrap.servers", "sluice.seeds", "sluice.peer.secret.file",
}

var (
	nonLetters = regexp.MustCompile(`[^a-z]+`)
	// variableLine matches a line of an env file, a shell script or a Compose file.
	variableLine = regexp.MustCompile(`^(?:export |- )?["']?KAFKA_[A-Z]`)
	placeholder  = regexp.MustCompile(`\$[{(A-Za-z_]|_\{|\{\{|^~`)
	decoration   = regexp.MustCompile(`^["'“‘]|;$|\s(#|//|;)|[\pC\x{a0}]|^[A-Za-z]:`)
)

// skeleton removes the case, punctuation, invisible characters and plural of a key.
func skeleton(key string) string {
	return strings.TrimSuffix(nonLetters.ReplaceAllString(strings.ToLower(key), ""), "s")
}

// checkKeys rejects an unknown key that stands for a critical one, whose default would otherwise apply.
func (r *reading) checkKeys() {
	for _, layer := range r.layers {
		if layer.Name == Environment { // Other programs use KAFKA_ variables too.
			continue
		}
		for _, name := range slices.Sorted(maps.Keys(layer.Values)) {
			if _, known := config.BrokerKey(name); known {
				continue
			}
			if variableLine.MatchString(name + " " + layer.Values[name]) {
				r.explain(slices.Collect(maps.Keys(layer.Values))...)
				r.rejectf("%s holds KAFKA_ variables instead of properties: put them in the broker's environment", layer.Name)
				break
			}
			for _, key := range criticalKeys {
				if skeleton(key) == skeleton(name) && r.get(key) == "" {
					r.explain(name)
					r.rejectf("%s: unknown key %+q would leave %s at its default: write it as %[3]s", layer.Name, name, key)
				}
			}
		}
	}
}

// checkValues rejects free-form values that are valid but cannot be meant literally.
func (r *reading) checkValues(s *config.Static) {
	for _, key := range []string{"log.dirs", "log.dir", "broker.rack", "advertised.listeners", "sluice.audit.log.file", "sluice.wal.dir"} {
		isDir := strings.HasPrefix(key, "log.dir")
		switch value, layer, set := s.Lookup(key); {
		case !set || isDir && r.in.Dir != "":
		case isDir && s.Get("log.dirs") == "":
			r.rejectf("%s: %s is empty: name a directory, or remove the setting to use the default", layer, key)
		case placeholder.MatchString(value):
			r.rejectf("%s: %s=%q has a placeholder that is not expanded: write the value, or use ${env:NAME} with config.providers=env "+
				"and config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider", layer, key, value)
		case (isDir || key == "sluice.audit.log.file" || key == "sluice.wal.dir") && decoration.MatchString(value):
			r.rejectf("%s: %s=%+q would be used literally: remove any quotes, trailing comment or semicolon, "+
				"invisible character or Windows drive", layer, key, value)
		}
	}
	if dir := s.Get("metadata.log.dir"); dir != "" && dir != s.Get("log.dirs") {
		r.explain("metadata.log.dir")
		r.warnf("metadata.log.dir", "metadata.log.dir is not used: the metadata log is stored in the data directory")
	}
	for _, key := range []string{"create.topic.policy.class.name", "alter.config.policy.class.name"} {
		if s.Get(key) != "" {
			r.explain(key)
			r.rejectf("%s cannot be enforced, because Java classes cannot be loaded: remove the setting, and declare its rules as limits (sluice docs security/teams)",
				r.asWritten(key))
		}
	}
}

var partitionName = regexp.MustCompile(`.-\d+$`)

// linkedPartitions warns of partition directories that are symbolic links, which Kafka follows and the store does not.
func linkedPartitions(dir string) []config.Warning {
	entries, _ := os.ReadDir(dir) // The store reports an unreadable directory.
	var warnings []config.Warning
	for _, entry := range entries {
		if entry.Type() == os.ModeSymlink && partitionName.MatchString(entry.Name()) {
			warnings = append(warnings, config.Warning{Key: "log.dirs", Text: "partition directory " + entry.Name() +
				" is a symbolic link; links are not followed, so it counts as missing: replace the link with the directory itself"})
		}
	}
	return warnings
}

// checkReplication rejects a configuration that was written for a cluster but would start a single node.
func (r *reading) checkReplication(s *config.Static) {
	peer, _ := s.Peer()
	if len(peer.Seeds) > 0 {
		return
	}

	var keys, wanted, single []string
	for _, key := range []string{
		"default.replication.factor", "min.insync.replicas", "offsets.topic.replication.factor", "transaction.state.log.replication.factor",
	} {
		value, _, _ := s.Lookup(key)
		if n, _ := strconv.Atoi(value); n > 1 {
			keys = append(keys, key)
			wanted = append(wanted, r.asWritten(key)+"="+value)
			single = append(single, r.spell(key, key)+"=1")
		}
	}

	development := r.in.Development || r.in.image.development
	if sole, _ := s.SoleSeed(); sole != "" && !strings.HasPrefix(sole, r.in.Hostname+":") { // The start decides.
		if len(wanted) > 0 && !development {
			r.errAlone = fmt.Errorf("%s names only this node, and a single node keeps ONE REPLICA despite %s: to form a cluster, "+
				"list the controllers of all nodes there; for a single node, set %s",
				r.asWritten("controller.quorum.bootstrap.servers"), strings.Join(wanted, ", "), strings.Join(single, " and "))
		}
		return
	}

	key, reason := r.unusedClusterSetting(s)
	r.explain(key)
	fix := fmt.Sprintf("to form a cluster, set %s=HOST1:%d,HOST2:%[2]d,HOST3:%[2]d (the peer listeners of its brokers)",
		r.spell("sluice.seeds", append(keys, key)...), peer.Listener.Port)
	if key == "zookeeper.connect" {
		fix = r.clusterSettings()
	}

	rejectOutsideDevelopment := r.rejectNewf
	if development {
		rejectOutsideDevelopment = r.warnf
	}

	const alone = "%s %s, so without seeds this broker would be a cluster of its own: %s; for a single node, remove %[1]s"
	switch id, _ := s.NodeOf(); {
	case key != "" && len(wanted) > 0:
		r.rejectf("%s %s, so this broker would run as a single node with one replica despite %s: %s; for a single node, remove %[1]s",
			key, reason, strings.Join(wanted, ", "), fix)
	case key == "zookeeper.connect" && id > 1: // A sole broker has id 0 or 1.
		r.rejectNewf(key, alone, r.asWritten(key), reason, fix)
	case key == "process.roles":
		rejectOutsideDevelopment(key, alone, r.asWritten(key), reason, fix)
	case key != "":
		r.warnf(key, "%s %s, so this broker runs as a single node: %s", key, reason, fix)
	case len(wanted) > 0:
		rejectOutsideDevelopment("", "no seeds are set, and a single node keeps ONE REPLICA despite %s: %s; for a single node, set %s",
			strings.Join(wanted, ", "), fix, strings.Join(single, " and "))
	}
}

// clusterSettings returns all that a broker from a ZooKeeper cluster lacks, in the form in which zookeeper.connect is set.
func (r *reading) clusterSettings() string {
	name := strings.ToUpper(cmp.Or(r.get("inter.broker.listener.name"), r.get("security.inter.broker.protocol"), "PLAINTEXT"))
	host := r.in.Hostname
	for _, e := range endpoints(r.get("advertised.listeners")) {
		if e.name == name && e.host != "" {
			host = e.host
		}
	}

	port := 9393 // unusual, so that the other brokers have it free too
	for slices.ContainsFunc(endpoints(r.get("listeners")), func(e endpoint) bool { return e.port == strconv.Itoa(port) }) {
		port++
	}
	own := net.JoinHostPort(host, strconv.Itoa(port))

	spell := func(key string) string { return r.spell(key, "zookeeper.connect") }
	return fmt.Sprintf("to form a cluster, set %s=%s,HOST2:%d,HOST3:%[3]d (all brokers), %[4]s=%[5]s://:%[3]d, "+
		"%[6]s=%[2]s (its own entry), and %[7]s=FILE (one secret for all, from openssl rand -base64 32) on each broker",
		spell("sluice.seeds"), own, port, spell("sluice.peer.listener"), name, spell("sluice.peer.advertised"), spell("sluice.peer.secret.file"))
}

// unusedClusterSetting returns a key that would have connected a Kafka broker to others, and why it does not here.
func (r *reading) unusedClusterSetting(s *config.Static) (key, reason string) {
	if r.get("zookeeper.connect") != "" {
		return "zookeeper.connect", "is not supported"
	}
	if s.Get("process.roles") == "broker" {
		return "process.roles", "is broker but no other controller is named"
	}
	if _, hasID := s.NodeOf(); !hasID && s.Get("controller.quorum.voters") != "" {
		return "controller.quorum.voters", "has one entry and node.id is not set"
	}
	return "", ""
}
