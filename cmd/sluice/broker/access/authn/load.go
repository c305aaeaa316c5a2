package authn

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"runtime"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/kerberos"
	"github.com/sluicelog/sluice/cmd/sluice/broker/access/keystore"
	"github.com/sluicelog/sluice/cmd/sluice/internal/scramkey"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/memory"
	"github.com/sluicelog/sluice/kafkaproto/network"
	"github.com/sluicelog/sluice/kafkaproto/textfile"
)

// maxLoginBytes bounds the requests before authentication that carry no OAuth token or Kerberos ticket.
const maxLoginBytes = 64 << 10

// builtinClasses lists, for each setting, the classes of Kafka's security package whose behaviour is implemented.
var builtinClasses = map[string][]string{
	"principal.builder.class":              {"authenticator.DefaultKafkaPrincipalBuilder"},
	"sasl.login.class":                     {"authenticator.DefaultLogin", "oauthbearer.internals.OAuthBearerRefreshingLogin", "kerberos.KerberosLogin"},
	"sasl.oauthbearer.jwt.validator.class": {"oauthbearer.DefaultJwtValidator", "oauthbearer.BrokerJwtValidator"},
	"sasl.server.callback.handler.class": {
		"plain.internals.PlainServerCallbackHandler", "scram.internals.ScramServerCallbackHandler", "authenticator.SaslServerCallbackHandler",
		"oauthbearer.OAuthBearerValidatorCallbackHandler", "oauthbearer.secured.OAuthBearerValidatorCallbackHandler",
	},
}

var loginModules = map[string]string{
	Plain: PlainModule, scramkey.SHA256: ScramModule, scramkey.SHA512: ScramModule, OAuthBearer: OAuthModule, kerberos.Mechanism: KerberosModule,
}

// Options are what Load needs. All but Network are required.
type Options struct {
	Static  *config.Static
	Clock   clock.Clock
	Logger  *slog.Logger
	Network network.Network
	// Image returns the current metadata. Load does not call it.
	Image func() *meta.Image
}

// Required reports whether a client listener requires SASL or a client certificate.
func Required(static *config.Static) bool {
	broker := config.NewResolver(static).Broker()
	return slices.ContainsFunc(broker.Listeners, func(l config.Listener) bool {
		return l.UsesSASL() || broker.TLS[l.Name].ClientAuth == "required"
	})
}

// Load checks the authentication settings, reads the JAAS file and loads the OAuth signing keys.
func Load(ctx context.Context, o Options) (*Service, error) {
	var l loader
	err := l.load(o)
	for _, warning := range l.warnings {
		o.Logger.Warn(warning.Text)
	}
	if err != nil {
		return nil, err
	}
	for _, keys := range l.keySets {
		keys.logger = o.Logger
		keys.load(ctx, &keySetState{})
	}
	l.service.reloading.options, l.service.reloading.keySets = o, l.keySets
	return l.service, nil
}

// Check returns the warnings and the error of Load without contacting an OAuth provider.
func Check(static *config.Static) ([]config.Warning, error) {
	var l loader
	err := l.load(Options{Static: static})
	return l.warnings, err
}

type loader struct {
	service  *Service
	network  network.Network
	logger   *slog.Logger
	keySets  []*keySet
	warnings []config.Warning
}

func (l *loader) warn(settings scope, key, text string) {
	l.warnings = append(l.warnings, config.Warning{Key: key, Text: "listener " + settings.listener + ": " + text})
}

func (l *loader) load(o Options) error {
	l.network = o.Network
	l.logger = o.Logger
	global := scope{static: o.Static, read: make(map[string]bool)}
	s := &Service{
		clock: o.Clock, image: o.Image, listeners: make(map[string]*Listener), controllerErrs: make(map[string]error),
		failureDelay: global.millis("connection.failed.authentication.delay.ms"),
		hashing:      memory.NewSlots(max(runtime.GOMAXPROCS(0)/2, 1)),
		replays:      new(kerberos.Replays),
		pacRealms:    new(pacRealms),
	}
	if secret := global.get("delegation.token.secret.key"); secret != "" {
		s.tokens = &Tokens{
			secret: []byte(secret), renewalMs: global.number("delegation.token.expiry.time.ms"),
			maxLifetimeMs: global.number("delegation.token.max.lifetime.ms"),
		}
	}
	var err error
	if s.bootstrap, err = parseBootstrap(global.get("sluice.bootstrap.scram")); err != nil {
		return fmt.Errorf("sluice.bootstrap.scram (--add-scram): %w", err)
	}
	l.service = s
	broker := config.NewResolver(o.Static).Broker()
	s.onlySASL = len(broker.Listeners) > 0
	for _, listener := range broker.Listeners {
		s.onlySASL = s.onlySASL && listener.UsesSASL()
		plain, oauth := len(s.plain), len(s.oauth)
		settings := global
		settings.listener = listener.Name
		if s.listeners[listener.Name], err = l.listener(settings, listener); err != nil {
			return fmt.Errorf("listener %s: %w", listener.Name, err)
		}
		for i, m := range s.listeners[listener.Name].Mechanisms {
			if m.Name == kerberos.Mechanism {
				s.acceptsTickets = true
				l.chooseKerberosHost(settings, listener, broker, &s.listeners[listener.Name].Mechanisms[i])
			}
		}
		if listener.UsesSASL() && broker.TLS[listener.Name].ClientAuth == "required" {
			s.someRequireCertificate = true
		} else if listener.UsesSASL() {
			s.acceptUncertified(s.listeners[listener.Name], s.plain[plain:], s.oauth[oauth:])
		}
	}
	markPeerSettings(global)
	l.controllerListener(global)
	l.furtherControllerListeners(global)
	l.reportUnread(global)
	return nil
}

// acceptUncertified adds the users of a listener that requires no certificate.
func (s *Service) acceptUncertified(listener *Listener, plain []plainUsers, oauth []*oauthVerifier) {
	if s.uncertified == nil {
		s.uncertified = &Service{clock: s.clock, image: s.image, hashing: s.hashing}
	}
	u := s.uncertified
	u.plain, u.oauth = append(u.plain, plain...), append(u.oauth, oauth...)
	for _, m := range listener.Mechanisms {
		if mechanism, ok := scramkey.Mechanism(m.Name); ok && !slices.Contains(u.scram, mechanism) {
			u.scram = append(u.scram, mechanism)
		}
	}
}

func (l *loader) reportUnread(settings scope) {
	unread := slices.DeleteFunc(settings.static.Names(), func(name string) bool {
		key, known := config.BrokerKey(name)
		if known && slices.Contains([]string{GroupsClaimKey, GroupsFilterKey, confluentGroupsKey, nameClaimKey}, key.Name) {
			return settings.read[name] || name == key.Name // The console's login may use one without a prefix.
		}
		return !known || key.Inert || settings.read[name] ||
			!strings.Contains(key.Name, "sasl.") && key.Name != "connections.max.reauth.ms"
	})
	if len(unread) > 0 {
		l.warnings = append(l.warnings, config.Warning{Text: "no mechanism of a SASL client listener uses these settings " +
			"(check the prefix listener.name.LISTENER.MECHANISM): " + strings.Join(unread, ", ")})
	}
}

func checkClasses(settings scope, keys ...string) error {
	for _, key := range keys {
		class := settings.get(key)
		if name, ok := strings.CutPrefix(class, kafkaSecurity); class != "" && (!ok || !slices.Contains(builtinClasses[key], name)) {
			return fmt.Errorf("%s: the Java class %s is not supported", key, class)
		}
	}
	return nil
}

func (l *loader) listener(settings scope, listener config.Listener) (*Listener, error) {
	rules, err := RulesFor(settings.static, listener.Name)
	if err := errors.Join(err, checkClasses(settings, "principal.builder.class")); err != nil {
		if listener.UsesSASL() || settings.static.Get("authorizer.class.name") != "" {
			return nil, err
		}
		l.warn(settings, "", err.Error()+"; the setting is ignored, and is an error with SASL or an authorizer")
	}
	loaded := &Listener{Rules: rules}
	if !listener.UsesSASL() {
		return loaded, nil
	}
	loaded.Timeout = settings.millis("sluice.sasl.timeout.ms")
	loaded.MaxBytes = int(min(settings.number("sasl.server.max.receive.size"), maxLoginBytes))
	names := settings.list("sasl.enabled.mechanisms")
	if len(names) == 0 || loaded.MaxBytes <= 0 {
		return nil, errors.New("sasl.enabled.mechanisms must not be empty, and sasl.server.max.receive.size must be positive")
	}
	for _, name := range names {
		if loginModules[name] == "" {
			return nil, fmt.Errorf("SASL mechanism %s is not supported: set sasl.enabled.mechanisms to %s, %s, %s, %s or %s",
				name, scramkey.SHA256, scramkey.SHA512, Plain, OAuthBearer, kerberos.Mechanism)
		}
		settings.mechanism = name
		m := Mechanism{Name: name, MaxBytes: loaded.MaxBytes, MaxSession: settings.millis("connections.max.reauth.ms")}
		if err := l.mechanism(settings, &m); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		if !listener.UsesTLS() && (name == Plain || name == OAuthBearer) {
			l.warn(settings, "sasl.enabled.mechanisms", name+" without TLS sends credentials in clear text; use SASL_SSL")
		}
		loaded.Mechanisms = append(loaded.Mechanisms, m)
	}
	return loaded, nil
}

func (l *loader) mechanism(settings scope, m *Mechanism) error {
	err := checkClasses(settings, "sasl.server.callback.handler.class", "sasl.login.class", "sasl.oauthbearer.jwt.validator.class")
	if err != nil {
		return err
	}
	entries, err := serverEntries(settings)
	if err != nil {
		return err
	}
	switch s := l.service; m.Name {
	case Plain:
		users := newPlainUsers(entries)
		if len(users) == 0 {
			l.warn(settings, "sasl.jaas.config", "PLAIN has no users; add user_NAME=\"PASSWORD\" options to a PlainLoginModule in "+
				settings.name("sasl.jaas.config")+" or in the JAAS file")
		}
		m.users = users
		s.plain, m.Start = append(s.plain, users), func() Exchange { return users.step }
	case OAuthBearer:
		verifier, err := l.oauth(settings, entries)
		if err != nil {
			return err
		}
		m.MaxBytes = int(settings.number("sasl.server.max.receive.size"))
		s.oauth, m.Start = append(s.oauth, verifier), func() Exchange { return verifier.step }
	case kerberos.Mechanism:
		login, err := l.kerberos(settings, entries)
		if err != nil {
			return err
		}
		m.MaxBytes = int(settings.number("sasl.server.max.receive.size"))
		m.Start = login.start
		m.host = login.host
	default:
		mechanism, _ := scramkey.Mechanism(m.Name)
		if !slices.Contains(s.scram, mechanism) {
			s.scram = append(s.scram, mechanism)
		}
		m.Start = func() Exchange { return (&scramExchange{service: s, mechanism: mechanism}).step }
	}
	return nil
}

// serverEntries returns the JAAS entries of a mechanism's login module.
func serverEntries(settings scope) (entries []JAASEntry, err error) {
	if text, ok := settings.own("sasl.jaas.config"); ok {
		entry, err := ParseJAASEntry(text)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", settings.name("sasl.jaas.config"), err)
		}
		entries = []JAASEntry{entry}
	} else if file := settings.get("sluice.sasl.jaas.file"); file != "" {
		if entries, err = ReadJAASSection(file, strings.ToLower(settings.listener)+".KafkaServer", "KafkaServer"); err != nil {
			return nil, err
		}
	}
	for _, entry := range entries {
		if !slices.Contains([]string{PlainModule, ScramModule, OAuthModule, KerberosModule}, entry.Module) {
			return nil, fmt.Errorf("the JAAS login module %s is not supported", entry.Module)
		}
	}
	return slices.DeleteFunc(entries, func(e JAASEntry) bool { return e.Module != loginModules[settings.mechanism] }), nil
}

// ReadJAASSection returns the entries of the first of the named sections that a JAAS file has.
func ReadJAASSection(file string, names ...string) ([]JAASEntry, error) {
	text, err := textfile.ReadFile(file)
	if err != nil {
		return nil, fmt.Errorf("read the JAAS file: %w", err)
	}
	sections, err := parseJAASFile(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	for _, name := range names {
		for _, entry := range sections[name] {
			if err := checkFileEntry(entry); err != nil {
				return nil, fmt.Errorf("%s: %w", file, err)
			}
		}
		if len(sections[name]) > 0 {
			return sections[name], nil
		}
	}
	return nil, fmt.Errorf("%s has no section %s", file, strings.Join(names, " or "))
}

func (l *loader) oauth(settings scope, entries []JAASEntry) (*oauthVerifier, error) {
	const urlKey = "sasl.oauthbearer.jwks.endpoint.url"
	location, err := url.Parse(settings.get(urlKey))
	if err != nil || !slices.Contains([]string{"https", "http", "file"}, location.Scheme) {
		remedy := "set " + urlKey + " to an https, http or file URL"
		if len(settings.list("sasl.enabled.mechanisms")) > 1 {
			remedy += ", or remove OAUTHBEARER from sasl.enabled.mechanisms, which leaves the other mechanisms working"
		}
		return nil, errors.New(remedy + "; unsigned tokens are not supported")
	}
	if location.Scheme == "http" {
		l.warn(settings, urlKey, "the OAuth signing keys are loaded without TLS; use https")
	}
	var options map[string]string
	if len(entries) > 0 {
		options = entries[0].Options
	}
	for name := range options {
		if strings.HasPrefix(name, "unsecuredValidator") {
			l.warn(settings, "sasl.jaas.config", "the JAAS option "+name+" is for unsigned tokens and has no effect")
		}
	}
	client, err := ProviderClient(l.network, options)
	if err != nil {
		return nil, err
	}
	keys := &keySet{
		url: location, client: client, clock: l.service.clock, loading: make(chan struct{}, 1),
		maxAge:     settings.millis("sasl.oauthbearer.jwks.endpoint.refresh.ms"),
		minBackoff: settings.millis("sasl.oauthbearer.jwks.endpoint.retry.backoff.ms"),
		maxBackoff: settings.millis("sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms"),
	}
	l.keySets = append(l.keySets, keys)
	l.checkNames(settings, settings.get(nameClaimKey))
	verifier, err := newOAuthVerifier(settings, keys, l.service.clock)
	if err == nil {
		verifier.image = l.service.image
	}
	return verifier, err
}

// ProviderClient returns an HTTP client for an OAuth provider. As in Kafka, the ssl.* options of the JAAS entry
// configure TLS. The client follows redirects only within the same scheme and host.
func ProviderClient(n network.Network, jaasOptions map[string]string) (*http.Client, error) {
	tlsConfig, err := keystore.ClientConfig(jaasOptions)
	if err != nil {
		return nil, fmt.Errorf("TLS options of the JAAS entry: %w", err)
	}
	transport := &http.Transport{
		Proxy: http.ProxyFromEnvironment, DialContext: network.ForHTTP(n), TLSClientConfig: tlsConfig, DisableKeepAlives: true,
	}
	return &http.Client{
		Transport: TimedTransport{Next: transport},
		CheckRedirect: func(next *http.Request, via []*http.Request) error {
			if first := via[0].URL; len(via) > 5 || next.URL.Scheme != first.Scheme || next.URL.Host != first.Host {
				return http.ErrUseLastResponse
			}
			return nil
		},
	}, nil
}
