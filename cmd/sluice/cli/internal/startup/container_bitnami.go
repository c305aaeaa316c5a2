package startup

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/textfile"
)

const (
	bitnamiMechanisms = "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512"
	bitnamiUser       = "user"
	bitnamiPassword   = "bitnami"
	bitnamiHooks      = "/docker-entrypoint-initdb.d"
	// bitnamiMountedFile makes Bitnami's image ignore all KAFKA_CFG_ variables.
	bitnamiMountedFile = "/bitnami/kafka/config/server.properties"

	jaasFileKey = "sluice.sasl.jaas.file"
)

var jaasName = regexp.MustCompile(`^[\w-]+$`)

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
		r.applyTruststoreVariable()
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

// applyTruststoreVariable yields to a truststore that is mounted or set, because clients may depend on that one.
func (r *reading) applyTruststoreVariable() {
	const name, key = "KAFKA_TLS_TRUSTSTORE_FILE", "ssl.truststore.location"
	file := r.in.Getenv(name)
	if file == "" {
		return
	}

	r.explain("tls.truststore.file")
	switch current := r.get(key); {
	case r.get("ssl.truststore.certificates") != "":
		r.overridden(key, name, "ssl.truststore.certificates")
	case current != "" && path.Clean(current) != path.Clean(r.in.Root+file):
		r.overridden(key, name, "the truststore "+current)
	case current == "" && !exists(r.in.Root+"/", file):
		r.warnf(key, "ignoring %s, because %s does not exist", name, file)
	default:
		r.setDefault(key, r.in.Root+file)
	}
}

// readCertificatePassword fills KAFKA_CERTIFICATE_PASSWORD from its file. It yields to a password that is set, which works.
func (r *reading) readCertificatePassword(env config.Layer) {
	const key, fileKey = "certificate.password", "certificate.password.file"
	file := env.Values[fileKey]
	if !r.bitnami || file == "" {
		return
	}
	delete(env.Values, fileKey)

	content, err := textfile.ReadFile(r.in.Root + file)
	password := strings.TrimSpace(content)
	switch set := cmp.Or(env.Values[key], r.get("ssl.keystore.password")); {
	case err != nil:
		r.warnf(key, "ignoring %s: %v", variable(fileKey), r.in.explainOwner(err))
	case set == "":
		env.Values[key] = password
	case set != password:
		r.overridden("ssl.keystore.password", variable(fileKey), "the password in the settings")
	}
}

// bitnamiKey restores the underscore of the listeners SASL_SSL and SASL_PLAINTEXT, as Bitnami does. It leaves alone the keys
// of a listener named SASL, and a key that another variable spells with two underscores.
func bitnamiKey(key string, env config.Layer) string {
	for _, listener := range []string{"sasl_ssl", "sasl_plaintext"} {
		rest, ok := strings.CutPrefix(key, "listener.name."+strings.ReplaceAll(listener, "_", ".")+".")
		joined := "listener.name." + listener + "." + rest
		_, spelt := env.Values["cfg."+joined]
		_, set := env.Values[joined]
		if _, known := config.BrokerKey(joined); ok && known && !spelt && !set {
			return joined
		}
	}
	return key
}

func (r *reading) setFromFile(key, file string) {
	if file == "" {
		return
	}

	text, err := os.ReadFile(file)
	if err != nil {
		r.rejectf("%s: %w", key, r.in.explainOwner(err))
	}
	r.setDefault(key, textfile.Decode(text))
}

// addBitnamiUsers creates the users of KAFKA_CLIENT_USERS for each enabled mechanism on every listener, and the
// inter-broker user for its own.
func (r *reading) addBitnamiUsers(listeners []endpoint) {
	users, passwords := r.bitnamiUsers()
	brokerUser, brokerPassword := r.interBrokerUser(users)
	mechanisms := strings.FieldsFunc(r.get("sasl.enabled.mechanisms"), isListSeparator)

	var plain string
	var scram []string
	addSCRAM := func(mechanism, user, password string) {
		if strings.HasPrefix(mechanism, "SCRAM-") && slices.Contains(mechanisms, mechanism) {
			scram = append(scram, fmt.Sprintf(`%s=[name="%s",password="%s"]`, mechanism, user, password))
		}
	}
	for i, user := range users {
		plain += fmt.Sprintf(` user_%s="%s"`, user, passwords[i])
		for _, mechanism := range mechanisms {
			addSCRAM(mechanism, user, passwords[i])
		}
	}
	if brokerUser != "" {
		addSCRAM(r.get("sasl.mechanism.inter.broker.protocol"), brokerUser, brokerPassword)
	}
	r.setDefault("sluice.bootstrap.scram", strings.Join(scram, ","))

	if !slices.Contains(mechanisms, "PLAIN") {
		return
	}
	if r.in.Getenv("KAFKA_CLIENT_LISTENER_NAME") != "" && len(listeners) > 1 && plain != "" {
		r.warnf("", "KAFKA_CLIENT_LISTENER_NAME limits nothing: as in Bitnami's image, KAFKA_CLIENT_USERS log in on every SASL listener")
	}
	for _, e := range listeners {
		own := plain
		if brokerUser != "" && e.name == strings.ToUpper(cmp.Or(r.get("inter.broker.listener.name"), r.get("security.inter.broker.protocol"), "INTERNAL")) {
			own += fmt.Sprintf(` user_%s="%s"`, brokerUser, brokerPassword)
		}
		r.setPlainUsers(e, own)
	}
}

// setPlainUsers gives a listener the options of a JAAS entry, unless it has its own users.
func (r *reading) setPlainUsers(e endpoint, options string) {
	key := "listener.name." + strings.ToLower(e.name) + ".plain.sasl.jaas.config"
	switch {
	case options == "":
	case r.get(key) != "":
		r.overridden(key, "KAFKA_CLIENT_USERS, for PLAIN on listener "+e.name+",", key)
	case r.get(jaasFileKey) != "":
		r.overridden(key, "KAFKA_CLIENT_USERS, for PLAIN on listener "+e.name+",", "the JAAS file")
	default:
		r.setDefault(key, "org.apache.kafka.common.security.plain.PlainLoginModule required"+options+";")
	}
}

// interBrokerUser returns no user unless its password is set, and none that is among the clients' users.
func (r *reading) interBrokerUser(clients []string) (user, password string) {
	user, userErr := r.bitnamiVariable("KAFKA_INTER_BROKER_USER")
	password, passwordErr := r.bitnamiVariable("KAFKA_INTER_BROKER_PASSWORD")
	user = cmp.Or(user, bitnamiUser)
	err := cmp.Or(userErr, passwordErr)
	if err == nil && (!jaasName.MatchString(user) || strings.ContainsAny(password, "\"\\\n")) {
		err = errors.New("its name or its password has a character that JAAS does not allow")
	}

	switch {
	case userErr == nil && passwordErr == nil && password == "":
	case err != nil:
		r.warnf("", "the user of KAFKA_INTER_BROKER_USER is not created: %v", err)
	case !slices.Contains(clients, user):
		r.explain("inter.broker.user", "inter.broker.user.file", "inter.broker.password", "inter.broker.password.file")
		return user, password
	}
	return "", ""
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

	content, err := textfile.ReadFile(r.in.Root + file)
	if err != nil {
		return "", fmt.Errorf("%s_FILE: %w", name, r.in.explainOwner(err))
	}
	value := strings.TrimSpace(content)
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
