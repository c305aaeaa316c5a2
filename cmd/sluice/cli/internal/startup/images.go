package startup

import (
	"errors"
	"io/fs"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/textfile"
)

// secretsDir is where the apache and Confluent images look for keystores and their passwords.
const secretsDir = "/etc/kafka/secrets"

var (
	secretVariable     = regexp.MustCompile(`^(ssl\.(?:key|keystore|truststore))\.(filename|credentials)$`)
	clientAuthVariable = regexp.MustCompile(`^tls\.(.+)\.client\.auth$`)
)

// bitnamiAliases maps Bitnami's own variables to the settings that they fill.
var bitnamiAliases = map[string][]string{
	"cluster.id":           {"sluice.cluster.id"},
	"kraft.cluster.id":     {"sluice.cluster.id"},
	"tls.client.auth":      {"ssl.client.auth"},
	"certificate.password": {"ssl.keystore.password", "ssl.key.password", "ssl.truststore.password"},
}

// shellHooks pairs each variable that an image runs as a shell command with the variable that replaces it.
var shellHooks = [][2]string{
	{"HOSTNAME_COMMAND", "KAFKA_ADVERTISED_LISTENERS"},
	{"PORT_COMMAND", "KAFKA_ADVERTISED_LISTENERS"},
	{"BROKER_ID_COMMAND", "KAFKA_NODE_ID"},
	{"RACK_COMMAND", "KAFKA_BROKER_RACK"},
	{"KAFKA_NODE_ID_COMMAND", "KAFKA_NODE_ID"},
	{"KAFKA_BROKER_ID_COMMAND", "KAFKA_NODE_ID"},
	{"KAFKA_CONTROLLER_QUORUM_VOTERS_COMMAND", "KAFKA_CONTROLLER_QUORUM_VOTERS"},
	{"KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS_COMMAND", "KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS"},
}

// translateImages does the work of the images' start scripts.
func (r *reading) translateImages() {
	for _, layer := range r.layers {
		if layer.Name == Environment {
			r.translateBitnami(layer)
			r.translateEscapes(layer)
			r.translateSecrets(layer)
		}
	}
	for _, hook := range shellHooks {
		if r.in.Getenv(hook[0]) != "" {
			r.rejectf("%s is not supported because the broker runs no shell commands: remove it and set %s", hook[0], hook[1])
		}
	}
	r.checkMountedDir()
	if r.in.Getenv("KAFKA_KRAFT_CLUSTER_ID_FILE") != "" { // Existing data has another id.
		r.explain("kraft.cluster.id.file")
		r.rejectNewf("", "KAFKA_KRAFT_CLUSTER_ID_FILE is not read: remove it, and for a new cluster set CLUSTER_ID to the content of the file")
	}
	if r.in.Getenv("KAFKA_CLIENT_USERS") != "" && !r.standsInForBitnami() {
		r.explain("client.users", "client.passwords")
		r.warnf("", "KAFKA_CLIENT_USERS creates no users here: use --add-scram, or sasl.jaas.config for PLAIN")
	}
}

func (r *reading) translateBitnami(env config.Layer) {
	r.reportLeftovers(env)
	for _, name := range slices.Sorted(maps.Keys(env.Values)) {
		if key, ok := strings.CutPrefix(name, "cfg."); ok {
			key = bitnamiKey(key, env)
			if plain, ok := env.Values[key]; ok && plain != env.Values[name] {
				r.overridden(key, variable(key), variable(name))
			}
			r.bitnami = true
			r.set(env, key, env.Values[name])
			delete(env.Values, name)
		}
	}
	r.readCertificatePassword(env)
	for _, name := range slices.Sorted(maps.Keys(env.Values)) {
		keys, value := bitnamiAliases[name], env.Values[name]
		if m := clientAuthVariable.FindStringSubmatch(name); m != nil {
			keys = []string{"listener.name." + strings.ReplaceAll(m[1], ".", "_") + ".ssl.client.auth"}
		}
		for _, key := range keys {
			if r.bitnami && env.Values[key] == "" {
				r.set(env, key, value)
				delete(env.Values, name)
			} else if r.bitnami && len(keys) == 1 && value != "" && env.Values[key] != value {
				r.explain(name)
				r.overridden(key, variable(name), r.asVariable(key))
			}
		}
	}
}

func (r *reading) translateSecrets(env config.Layer) {
	for _, name := range slices.Sorted(maps.Keys(env.Values)) {
		m := secretVariable.FindStringSubmatch(name)
		if m == nil {
			continue
		}
		file := filepath.Join(r.in.Root, secretsDir, env.Values[name])
		delete(env.Values, name)
		switch location, password := m[1]+".location", m[1]+".password"; {
		case m[2] == "filename" && env.Values[location] == "":
			r.set(env, location, file)
		case m[2] == "credentials" && env.Values[password] == "":
			content, err := textfile.ReadFile(file)
			if errors.Is(err, fs.ErrPermission) {
				r.rejectf("%s: %w", variable(name), r.in.explainOwner(err))
			} else if err != nil {
				r.rejectf("%s: %w; mount the file, or set %s", variable(name), err, variable(password))
			}
			r.set(env, password, strings.TrimSpace(content))
		case m[2] == "filename" && filepath.Clean(env.Values[location]) != file:
			r.overridden(location, variable(name), r.asVariable(location))
		case m[2] == "credentials":
			if content, err := textfile.ReadFile(file); err != nil || strings.TrimSpace(content) != env.Values[password] {
				r.overridden(password, variable(name), r.asVariable(password))
			}
		}
	}
}

// variable is the inverse of config.FromEnv.
func variable(key string) string {
	return "KAFKA_" + strings.ToUpper(strings.NewReplacer(".", "_", "_", "__", "-", "___").Replace(key))
}

// checkImageDefaults rejects an environment that relies on an image's default where Sluice has another.
func (r *reading) checkImageDefaults(s *config.Static) {
	setsClientAuth := slices.ContainsFunc(s.Names(), func(name string) bool { return strings.HasSuffix(name, "ssl.client.auth") })
	if r.bitnami && s.UsesTLS() && !setsClientAuth {
		r.rejectf("the Bitnami image requires client certificates by default, and Kafka does not: " +
			"set KAFKA_TLS_CLIENT_AUTH to required or none")
	}
	if r.in.image.present { // It has these directories, and uses the one that is mounted.
		return
	}
	if r.in.Dir != "" || s.Get("log.dirs") != "" || r.source("listeners", "advertised.listeners").Name != Environment {
		return
	}
	for _, volume := range []string{"/var/lib/kafka/data", "/bitnami/kafka", "/kafka"} {
		if exists(r.in.Root+volume, "") {
			r.rejectf("%s is the data volume of a Kafka image, but the data would go to %q: set KAFKA_LOG_DIRS", volume, r.in.DefaultDir)
		}
	}
}
