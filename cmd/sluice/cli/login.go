package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authn"
	"github.com/sluicelog/sluice/cmd/sluice/broker/access/kerberos"
	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
	"github.com/sluicelog/sluice/cmd/sluice/internal/scramkey"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/textfile"
)

// loginFlags are the global flags for authentication. None takes a secret, because other users of the host can read
// a command line.
type loginFlags struct {
	user, passwordFile, tokenFile, mechanism, ca string
	// password is the content of passwordFile, which may be a pipe that can be read only once.
	password string
}

// loginFlag is the annotation of the flags in loginFlags.
const loginFlag = "login"

func (e *env) addLoginFlags(set *pflag.FlagSet) {
	for _, f := range []struct {
		value       *string
		name, usage string
	}{
		{&e.login.user, "user", "log in as this user"},
		{&e.login.passwordFile, "password-file", "file with the password, instead of $SLUICE_PASSWORD"},
		{&e.login.tokenFile, "token-file", "file with an OAuth token, instead of $SLUICE_TOKEN"},
		{&e.login.mechanism, "sasl-mechanism", "SCRAM-SHA-256, SCRAM-SHA-512, PLAIN, OAUTHBEARER or GSSAPI"},
		{&e.login.ca, "tls-ca", `use TLS with this CA file, or "system"`},
	} {
		variable := "SLUICE_" + strings.ToUpper(strings.ReplaceAll(f.name, "-", "_"))
		set.StringVar(f.value, f.name, "", f.usage+" [$"+variable+"]")
		set.Lookup(f.name).Annotations = map[string][]string{loginFlag: {}}
		*f.value = e.getenv(variable)
	}
}

func isLoginFlag(f *pflag.Flag) bool { return f.Annotations[loginFlag] != nil }

// readText returns the text of a file, or of standard input for the name "-".
func (e *env) readText(file string) (string, error) {
	if file == "-" {
		return textfile.Read(e.stdin, textfile.MaxBytes)
	}
	return textfile.ReadFile(file)
}

// readSecret returns the only line of a file.
func readSecret(file string) (string, error) {
	text, err := textfile.ReadFile(file)
	if err != nil {
		return "", usagef("%w", err)
	}
	return onlyLine(file, text)
}

func onlyLine(source, text string) (string, error) {
	line, rest, _ := strings.Cut(text, "\n")
	if strings.TrimSpace(rest) != "" {
		return "", usagef("%s must contain only the secret, on its first line", source)
	}
	return strings.TrimSuffix(line, "\r"), nil
}

// clientJAAS returns the entry of sasl.jaas.config, or of the KafkaClient section of the JAAS file in KAFKA_OPTS.
func (e *env) clientJAAS(props properties) (authn.JAASEntry, error) {
	if text := props.get("sasl.jaas.config", ""); text != "" {
		return authn.ParseJAASEntry(text)
	}
	file := config.FromEnv(e.environ)["sluice.sasl.jaas.file"]
	hasUser := cmp.Or(e.login.user, props.get("sasl.username", "")) != ""
	needsKeytab := isKerberos(cmp.Or(e.login.mechanism, props.get("sasl.mechanism", "")))
	if file == "" || !props.usesSASL() || (hasUser && !needsKeytab) {
		return authn.JAASEntry{}, nil
	}
	entries, err := authn.ReadJAASSection(file, "KafkaClient")
	if err != nil {
		return authn.JAASEntry{}, err
	}
	return entries[0], nil
}

// mechanisms returns the logins to try, in order. Flags override the environment, which overrides the properties.
func (e *env) mechanisms(props properties, encrypted bool) ([]sasl.Mechanism, error) {
	if !props.usesSASL() { // Kafka's clients ignore the sasl.* properties too
		props = properties{}
	}
	jaas, err := e.clientJAAS(props)
	if err != nil {
		return nil, usagef("%s: %w", props.name, err)
	}
	if !slices.Contains([]string{"", authn.PlainModule, authn.ScramModule, authn.OAuthModule, authn.KerberosModule}, jaas.Module) {
		return nil, usagef("%s: the JAAS login module %s is not supported", props.name, jaas.Module)
	}
	name := e.login.mechanism
	if name == "" && e.login.user == "" && cmp.Or(e.login.tokenFile, e.getenv("SLUICE_TOKEN")) != "" {
		name = authn.OAuthBearer
	}
	hasPassword := e.login.user != "" && cmp.Or(e.login.passwordFile, e.getenv("SLUICE_PASSWORD")) != ""
	if name == "" && !hasPassword && impliesKerberos(props, jaas) {
		name = kerberos.Mechanism
	}
	name = strings.ToUpper(cmp.Or(name, props.get("sasl.mechanism", "")))
	switch name {
	case "":
		if e.login.user == "" && e.login.passwordFile == "" && !props.usesSASL() {
			return nil, nil
		}
	case authn.OAuthBearer:
		mechanism, err := e.oauthLogin(props, jaas.Options)
		return []sasl.Mechanism{mechanism}, err
	case kerberos.Mechanism:
		return e.kerberosMechanisms(props, jaas.Options)
	case authn.Plain, scramkey.SHA256, scramkey.SHA512:
	default:
		return nil, usagef("SASL mechanism %s is not supported: use SCRAM-SHA-256, SCRAM-SHA-512, PLAIN, OAUTHBEARER or GSSAPI", name)
	}
	auth, err := e.passwordLogin(props, jaas.Options)
	all := []sasl.Mechanism{auth.AsSha256Mechanism(), auth.AsSha512Mechanism()}
	if encrypted || name == authn.Plain { // a password goes out in clear text only on request
		all = append(all, plain.Auth{User: auth.User, Pass: auth.Pass}.AsMechanism())
	}
	return slices.DeleteFunc(all, func(m sasl.Mechanism) bool { return name != "" && m.Name() != name }), err
}

func (e *env) passwordLogin(props properties, jaas map[string]string) (auth scram.Auth, err error) {
	auth = scram.Auth{
		User: props.get("sasl.username", jaas["username"]), Pass: cmp.Or(props.values["sasl.password"], jaas["password"]),
		IsToken: strings.EqualFold(jaas["tokenauth"], "true"),
	}
	if e.login.user != "" && e.login.user != auth.User {
		auth = scram.Auth{User: e.login.user}
	}
	auth.Pass = cmp.Or(e.getenv("SLUICE_PASSWORD"), auth.Pass)
	if e.login.passwordFile != "" {
		if e.login.password == "" {
			e.login.password, err = readSecret(e.login.passwordFile)
		}
		auth.Pass = e.login.password
	}
	switch {
	case err != nil:
	case auth.User == "":
		err = usagef("no user to log in as: set --user, or sasl.jaas.config in a --command-config file")
	case auth.Pass == "":
		err = usagef("no password for user %q: set SLUICE_PASSWORD or --password-file", auth.User)
	case strings.TrimSpace(auth.Pass) != auth.Pass:
		e.warn("the password starts or ends with white space, which is sent as part of it")
	}
	return auth, err
}

// logIn adds the first mechanism that a broker accepts to the client options. Without this check, a producer or
// consumer with a wrong password would retry until it timed out.
func (e *env) logIn(ctx context.Context, opts []kgo.Opt, mechanisms []sasl.Mechanism) ([]kgo.Opt, error) {
	ctx, cancel := context.WithTimeout(ctx, e.timeout)
	defer cancel()
	var failures []string
	for i, mechanism := range mechanisms {
		candidate := append(slices.Clip(opts), kgo.SASL(mechanism))
		attempt := append(slices.Clip(candidate), kgo.RequestTimeoutOverhead(e.requestOverhead()))
		if i < len(mechanisms)-1 {
			attempt = append(attempt, kgo.SoftwareNameAndVersion(uses.OwnSoftware, softwareVersion(version())+uses.SearchSuffix))
		}
		cl, err := kgo.NewClient(attempt...)
		if err != nil {
			return nil, usagef("%w", err)
		}
		err = cl.Ping(ctx)
		if tickets, ok := mechanism.(*kerberos.Client); ok && err != nil {
			err = cmp.Or(tickets.Waiting(), err)
		}
		cl.Close()
		switch {
		case errors.Is(err, kerr.IllegalSaslState):
			return nil, usagef("the listener does not use SASL: remove the login flags, variables or properties")
		case errors.Is(err, kerberos.ErrNoTicket):
			return nil, failf(exitDenied, "%v", err)
		case errors.Is(err, kerr.UnsupportedSaslMechanism):
			failures = append(failures, mechanism.Name()+" is not enabled")
		case errors.Is(err, kerr.SaslAuthenticationFailed) && strings.Contains(err.Error(), " blocked"):
			return nil, failf(exitDenied, "%s", strings.TrimPrefix(err.Error(), kerr.SaslAuthenticationFailed.Error()+": "))
		case errors.Is(err, kerr.SaslAuthenticationFailed) && isKerberos(mechanism.Name()):
			return nil, failf(exitDenied, "authentication failed: GSSAPI rejected the credentials; the broker's log has the reason")
		case errors.Is(err, kerr.SaslAuthenticationFailed):
			failures = append(failures, fmt.Sprintf("%s rejected the credentials", mechanism.Name()))
		default: // the command reports any other error
			return candidate, nil
		}
	}
	if len(failures) == 0 {
		return opts, nil
	}
	return nil, failf(exitDenied, "authentication failed: %s; check the credentials and --sasl-mechanism", strings.Join(failures, ", "))
}

// loginDetector recognizes a SASL listener, which responds to ApiVersions and disconnects at any other request.
type loginDetector struct {
	served      atomic.Bool
	disconnects atomic.Int64
	noTicket    atomic.Pointer[ticketFailure] // nil after a connection has logged in
}

type ticketFailure struct {
	since time.Time
	err   error
}

// OnBrokerConnect implements kgo.HookBrokerConnect.
func (d *loginDetector) OnBrokerConnect(_ kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	switch {
	case err == nil:
		d.noTicket.Store(nil)
	case errors.Is(err, kerberos.ErrNoTicket):
		d.noTicket.CompareAndSwap(nil, &ticketFailure{since: time.Now(), err: err})
	}
}

// checkTicket fails once the client has had no Kerberos ticket for the timeout. A consumer's polls do not report that.
func (d *loginDetector) checkTicket(timeout time.Duration) error {
	if failure := d.noTicket.Load(); failure != nil && time.Since(failure.since) >= timeout {
		return failf(exitDenied, "%v", failure.err)
	}
	return nil
}

// OnBrokerRead implements kgo.HookBrokerRead.
func (d *loginDetector) OnBrokerRead(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, err error) {
	switch {
	case key == int16(kmsg.ApiVersions):
	case err == nil:
		d.served.Store(true)
	case errors.Is(err, io.EOF):
		d.disconnects.Add(1)
	}
}

func (d *loginDetector) required() bool { return d.disconnects.Load() > 0 && !d.served.Load() }

// confirmed reports whether further retries are pointless. A single disconnect may be a broker that has crashed.
func (d *loginDetector) confirmed() bool { return d.disconnects.Load() > 3 && d.required() }
