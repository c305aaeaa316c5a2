package startup

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/controller/config"
)

const (
	bitnamiMechanisms = "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512"
	bitnamiUser       = "user"
	bitnamiPassword   = "bitnami"
	bitnamiHooks      = "/docker-entrypoint-initdb.d"

	jaasFileKey = "sluice.sasl.jaas.file"
)

// bitnamiDirs are where Bitnami's image looks for mounted files.
var bitnamiDirs = []string{"/bitnami/kafka/config", "/opt/bitnami/kafka/config", "/bitnami/kafka/conf", "/opt/bitnami/kafka/conf"}

// standsInForBitnami reports whether the defaults and the files of Bitnami's image apply.
func (r *reading) standsInForBitnami() bool { return r.bitnami && r.in.image.standsIn }

// applyBitnamiDefaults sets what Bitnami's image would. It follows the translation of the listeners.
func (r *reading) applyBitnamiDefaults() {
	if !r.standsInForBitnami() {
		return
	}
	if hooks, _ := os.ReadDir(r.in.Root + bitnamiHooks); len(hooks) > 0 && r.in.image.development {
		r.rejectf("the scripts in %s are not run: remove that mount, and call them from the container's command or from a job", bitnamiHooks)
	}

	all := endpoints(r.get("listeners"))
	if r.get("process.roles") != "" && slices.ContainsFunc(all, func(e endpoint) bool { return e.name == "CONTROLLER" }) {
		r.setDefault("controller.listener.names", "CONTROLLER")
	}

	if slices.ContainsFunc(all, func(e endpoint) bool { return strings.HasSuffix(r.protocol(e), "SSL") }) {
		r.findBitnamiStores()
	}
	withSASL := slices.DeleteFunc(all, func(e endpoint) bool { return r.isController(e) || !strings.HasPrefix(r.protocol(e), "SASL") })
	if len(withSASL) > 0 {
		r.setDefault("sasl.enabled.mechanisms", bitnamiMechanisms)
		r.setDefault(jaasFileKey, r.bitnamiFile("kafka_jaas.conf"))
		r.addBitnamiUsers(withSASL)
	}
}

// setDefault sets a key that has no value, unless value is empty too.
func (r *reading) setDefault(key, value string) {
	env := slices.IndexFunc(r.layers, func(l config.Layer) bool { return l.Name == Environment })
	if value != "" && r.get(key) == "" {
		r.set(r.layers[env], key, value)
	}
}

// protocol returns the security protocol of a listener. That is its name unless the map has another.
func (r *reading) protocol(e endpoint) string {
	for pair := range strings.SplitSeq(strings.ToUpper(r.get("listener.security.protocol.map")), ",") {
		if name, protocol, _ := strings.Cut(pair, ":"); strings.TrimSpace(name) == e.name {
			return strings.TrimSpace(protocol)
		}
	}
	return e.name
}

// bitnamiFile returns the path of a mounted file, or "".
func (r *reading) bitnamiFile(name string) string {
	for _, dir := range bitnamiDirs {
		if exists(r.in.Root+dir, name) {
			return r.in.Root + dir + "/" + name
		}
	}
	return ""
}

// findBitnamiStores leaves a configuration alone that names its own keystore.
func (r *reading) findBitnamiStores() {
	if r.get("ssl.keystore.location")+r.get("ssl.keystore.key") != "" {
		return
	}

	r.explain("tls.type")
	r.setDefault("ssl.keystore.location", r.bitnamiFile("certs/kafka.keystore.jks"))
	if r.get("ssl.keystore.location") == "" {
		r.setFromFile("ssl.keystore.key", r.bitnamiFile("certs/kafka.keystore.key"))
		r.setFromFile("ssl.keystore.certificate.chain", r.bitnamiFile("certs/kafka.keystore.pem"))
	}
	if r.get("ssl.keystore.location")+r.get("ssl.keystore.key") == "" {
		return
	}

	r.setDefault("ssl.truststore.location", cmp.Or(r.bitnamiFile("certs/kafka.truststore.jks"), r.bitnamiFile("certs/kafka.truststore.pem")))
	r.setDefault("ssl.client.auth", "required")
}

func (r *reading) setFromFile(key, file string) {
	if file == "" {
		return
	}

	text, err := os.ReadFile(file)
	if err != nil {
		r.rejectf("%s: %w", key, err)
	}
	r.setDefault(key, string(text))
}

// addBitnamiUsers creates the users of KAFKA_CLIENT_USERS for each enabled mechanism.
func (r *reading) addBitnamiUsers(listeners []endpoint) {
	users, passwords := r.bitnamiUsers()
	if len(users) == 0 {
		return
	}

	plain := "org.apache.kafka.common.security.plain.PlainLoginModule required"
	var scram []string
	mechanisms := strings.FieldsFunc(r.get("sasl.enabled.mechanisms"), isListSeparator)
	for i, user := range users {
		plain += fmt.Sprintf(` user_%s="%s"`, user, passwords[i])
		for _, mechanism := range mechanisms {
			if strings.HasPrefix(mechanism, "SCRAM-") {
				scram = append(scram, fmt.Sprintf(`%s=[name="%s",password="%s"]`, mechanism, user, passwords[i]))
			}
		}
	}
	r.setDefault("sluice.bootstrap.scram", strings.Join(scram, ","))

	if !slices.Contains(mechanisms, "PLAIN") || r.get(jaasFileKey) != "" {
		return
	}
	only := strings.ToUpper(r.in.Getenv("KAFKA_CLIENT_LISTENER_NAME"))
	for _, e := range listeners {
		if only == "" || only == e.name {
			r.setDefault("listener.name."+strings.ToLower(e.name)+".plain.sasl.jaas.config", plain+";")
		}
	}
}

// bitnamiUsers returns as many passwords as users. Only the development image has Bitnami's default user.
func (r *reading) bitnamiUsers() (users, passwords []string) {
	r.explain("client.users", "client.users.file", "client.passwords", "client.passwords.file", "client.listener.name")
	fail := r.rejectf
	if r.hasOwnUsers() { // The configuration works without these variables, which release 0.10 ignored.
		fail = func(format string, args ...any) { r.warnf("", "Bitnami's users are not created: "+format, args...) }
	}

	names, namesErr := r.bitnamiVariable("KAFKA_CLIENT_USERS")
	secrets, secretsErr := r.bitnamiVariable("KAFKA_CLIENT_PASSWORDS")
	if err := cmp.Or(namesErr, secretsErr); err != nil {
		fail("%v", err)
		return nil, nil
	}
	if names == "" && r.in.image.development && !r.hasOwnUsers() {
		r.warnf("", "KAFKA_CLIENT_USERS is not set, so clients log in as Bitnami's default user, %q", bitnamiUser)
		names, secrets = bitnamiUser, cmp.Or(secrets, bitnamiPassword)
	}

	users, passwords = strings.FieldsFunc(names, isListSeparator), strings.FieldsFunc(secrets, isListSeparator)
	switch {
	case len(users) > 0 && len(users) != len(passwords):
		fail("KAFKA_CLIENT_USERS has %d entries and KAFKA_CLIENT_PASSWORDS has %d: give each user one password", len(users), len(passwords))
	case len(users) > 0 && strings.ContainsAny(names+secrets, `"\`):
		fail("KAFKA_CLIENT_USERS and KAFKA_CLIENT_PASSWORDS cannot contain quotes or backslashes: remove them, or use a JAAS file")
	default:
		return users, passwords
	}
	return nil, nil
}

// bitnamiVariable returns a variable, or the content of the file in NAME_FILE, which takes precedence.
func (r *reading) bitnamiVariable(name string) (string, error) {
	file := r.in.Getenv(name + "_FILE")
	if file == "" {
		return r.in.Getenv(name), nil
	}

	content, err := os.ReadFile(r.in.Root + file)
	if err != nil {
		return "", fmt.Errorf("%s_FILE: %w", name, err)
	}
	value := strings.TrimSpace(string(content))
	if value == "" {
		return "", fmt.Errorf("%s_FILE: %s is empty", name, file)
	}
	if plain := r.in.Getenv(name); plain != "" && plain != value {
		r.overridden("", name, name+"_FILE")
	}
	return value, nil
}

func (r *reading) hasOwnUsers() bool {
	for _, layer := range r.layers {
		for key := range layer.Values {
			if key == jaasFileKey || key == "sluice.bootstrap.scram" || strings.HasSuffix(key, "sasl.jaas.config") {
				return true
			}
		}
	}
	return false
}

func isListSeparator(c rune) bool { return c == ',' || c == ';' || c == ' ' }
