package cli

import (
	"fmt"
	"maps"
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/textfile"
)

// propertySource holds the flags that supply client properties, besides --command-config.
type propertySource struct {
	context string
	options []string
	// loaded caches the properties of file, which may be a pipe.
	loaded *properties
	file   string
}

func (e *env) addPropertyFlags(root *cobra.Command) {
	f := root.PersistentFlags()
	f.StringVar(&e.source.context, "context", "", "saved connection settings; see \"sluice context\" [$SLUICE_CONTEXT]")
	f.StringArrayVarP(&e.source.options, "command-property", "X", nil, "client property, as key=value; may be repeated")
	_ = root.RegisterFlagCompletionFunc("context", e.completeContexts)
	root.PersistentPreRunE = func(cmd *cobra.Command, _ []string) error {
		err := e.loadProperties(cmd)
		if err != nil && cmd.Name() == "healthcheck" { // Container engines reserve exit code 2.
			return failf(exitFailed, "%w", err)
		}
		return err
	}
}

// loadProperties reads the client properties once, before a command runs.
func (e *env) loadProperties(cmd *cobra.Command) error {
	flags := cmd.Flags()
	options := properties{values: map[string]string{}}
	if err := options.apply(e.source.options); err != nil {
		return err
	}
	// The command line overrides the environment.
	if !flags.Changed("bootstrap-server") && (e.source.context != "" || options.list("bootstrap.servers") != nil) {
		e.bootstrap = nil
	}
	if !flags.Changed("command-config") && e.source.context != "" {
		e.commandConfig = ""
	}
	if cmd.Annotations[clientVerb] == "" || cmd.HasSubCommands() {
		return nil
	}
	kafkaTool := e.source.loaded != nil // Kafka's tools ignore the scheme of an address.
	p, err := e.clientProperties()
	if err == nil && !kafkaTool {
		err = e.checkSchemes(p)
	}
	if err != nil {
		return err
	}
	e.source.loaded, e.source.file = &p, e.commandConfig
	e.warnOfIgnored(p)
	return p.setFlagDefaults(cmd)
}

// checkSchemes rejects an address such as SSL://host, if the connection to it would not be encrypted.
func (e *env) checkSchemes(p properties) error {
	addresses := e.bootstrap
	if len(addresses) == 0 {
		addresses = p.list("bootstrap.servers")
	}
	for _, address := range addresses {
		scheme, _, found := strings.Cut(address, "://")
		if found && strings.HasSuffix(strings.ToUpper(scheme), "SSL") && !p.usesTLS() && e.login.ca == "" {
			return usagef("%s:// does not enable TLS; add --tls-ca FILE or --tls-ca system, or set security.protocol", scheme)
		}
	}
	return nil
}

// clientProperties merges the context, --command-config and -X. Later ones win.
func (e *env) clientProperties() (properties, error) {
	if e.source.loaded != nil && e.source.file == e.commandConfig {
		return *e.source.loaded, nil
	}
	p := properties{values: map[string]string{}}
	name, err := e.selectedContext()
	if err != nil {
		return p, err
	}
	if name != "" {
		p.name = "context " + name
		if p.values, err = e.contexts().read(name); err != nil {
			return p, err
		}
	}
	if e.commandConfig != "" {
		values, err := readClientFile(e.commandConfig)
		if err != nil {
			return p, usagef("--command-config: %w", err)
		}
		p.name = e.commandConfig
		p.namesProtocol = strings.TrimSpace(values["security.protocol"]) != ""
		maps.Copy(p.values, values)
	}
	for _, option := range e.source.options {
		if value, ok := strings.CutPrefix(option, "security.protocol="); ok {
			p.namesProtocol = strings.TrimSpace(value) != ""
		}
	}
	if len(e.source.options) > 0 {
		p.name = strings.TrimPrefix(p.name+" and -X", " and ")
	}
	if err := p.apply(e.source.options); err != nil {
		return p, err
	}
	if p.values, err = config.ResolveProviders(p.values); err != nil {
		return p, usagef("%s: %w", p.name, err)
	}
	if name != "" && len(e.bootstrap) == 0 && p.list("bootstrap.servers") == nil {
		return p, usagef("context %s has no bootstrap.servers; run: sluice context set %[1]s -b host:port", name)
	}
	return p, p.checkProtocol()
}

// selectedContext returns the context in effect, or "". Only --context sends a context's credentials to other brokers.
func (e *env) selectedContext() (string, error) {
	options := properties{values: map[string]string{}}
	err := options.apply(e.source.options)
	if err != nil || e.source.context != "" || len(e.bootstrap) > 0 || e.commandConfig != "" || options.list("bootstrap.servers") != nil {
		return e.source.context, err
	}
	if name := e.getenv("SLUICE_CONTEXT"); name != "" {
		return name, nil
	}
	return e.contexts().current()
}

// javaSyntaxHeader starts a file in which librdkafka's keys use Java's escapes too.
const javaSyntaxHeader = "# Sluice context, in Java properties syntax."

// librdkafkaLogin matches the credentials that only librdkafka reads. Its files have no backslash escapes.
var librdkafkaLogin = regexp.MustCompile(`(?m)^[ \t]*sasl\.(username|password|oauthbearer\.client\.secret)[ \t]*=.*`)

// readClientFile reads a properties file of the Java client or of librdkafka.
func readClientFile(name string) (map[string]string, error) {
	text, err := textfile.ReadFile(name)
	if err != nil {
		return nil, err
	}
	if !strings.Contains(text, javaSyntaxHeader) {
		text = librdkafkaLogin.ReplaceAllStringFunc(text, func(line string) string { return strings.ReplaceAll(line, `\`, `\\`) })
	}
	values, err := config.ParseProperties(strings.NewReader(text))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	for alias, key := range librdkafkaAliases {
		if value, ok := values[alias]; ok && values[key] == "" {
			values[key] = value
			delete(values, alias)
		}
	}
	if values["ssl.ca.location"] == "probe" { // This selects the system's CAs in librdkafka.
		values["ssl.ca.location"] = ""
	}
	return values, nil
}
