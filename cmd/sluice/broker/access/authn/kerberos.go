package authn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/kerberos"
	"github.com/sluicelog/sluice/cmd/sluice/internal/scramkey"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/memory"
)

const (
	kerberosConfigKey = "sluice.kerberos.config.file"
	serviceNameKey    = "sasl.kerberos.service.name"
)

// kerberosLogin is GSSAPI on one listener.
type kerberosLogin struct {
	service   *Service
	principal kerberos.Principal
	acceptor  *kerberos.Acceptor
	rules     kerberosRules
	host      string // of the principal; may be empty
}

func (l *loader) kerberos(settings scope, entries []JAASEntry) (*kerberosLogin, error) {
	if len(entries) == 0 {
		return nil, fmt.Errorf("add a Krb5LoginModule entry to %s or to the JAAS file, or set sasl.enabled.mechanisms "+
			"(Kafka's default is GSSAPI) to %s, %s, %s or %s", settings.name("sasl.jaas.config"), scramkey.SHA256, scramkey.SHA512, Plain, OAuthBearer)
	}
	options := entries[0].Options
	if options["keyTab"] == "" || options["principal"] == "" {
		return nil, errors.New("the Krb5LoginModule entry needs the options keyTab and principal")
	}

	var files []string
	if file := settings.static.Get(kerberosConfigKey); file != "" {
		files = append(files, file)
	}
	krb5, err := kerberos.ReadConfig(files...)
	if err != nil {
		return nil, err
	}
	principal := kerberos.ParsePrincipal(options["principal"], krb5.DefaultRealm)
	if principal.Realm == "" {
		return nil, fmt.Errorf("the principal %q has no realm, and krb5.conf has no default_realm", options["principal"])
	}
	if name := cmp.Or(settings.get(serviceNameKey), options["serviceName"]); name != "" && name != principal.Components[0] {
		l.warn(settings, serviceNameKey, fmt.Sprintf("the Kerberos service name is %q, but only tickets for the keys of %q are accepted", name, principal))
	}

	settings.mechanism = "" // Kafka reads the rules of a listener, not of a mechanism.
	rules, err := parseKerberosRules(settings.list(kerberosRulesKey), krb5.DefaultRealm)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", kerberosRulesKey, err)
	}
	for _, flaw := range rules.flaws() {
		l.warn(settings, kerberosRulesKey, kerberosRulesKey+": "+flaw)
	}

	acceptor, err := kerberos.NewAcceptor(principal, options["keyTab"], krb5, l.logger)
	login := &kerberosLogin{service: l.service, principal: principal, acceptor: acceptor, rules: rules}
	if len(principal.Components) == 2 {
		login.host = principal.Components[1]
	}
	return login, err
}

// CheckUpdate is Check for a change of the named dynamic settings. It also rejects Kerberos rules that cannot work,
// because undoing the change needs a login.
func CheckUpdate(next *config.Static, set []string) error {
	warnings, err := Check(next)
	if err != nil || !slices.ContainsFunc(set, func(name string) bool { return strings.HasSuffix(name, kerberosRulesKey) }) {
		return err
	}

	for _, w := range warnings {
		if w.Key == kerberosRulesKey {
			return errors.New(w.Text)
		}
	}
	return nil
}

func (k *kerberosLogin) start() Exchange {
	exchange := k.acceptor.Start(k.service.replays)
	return func(ctx context.Context, message []byte) Step { return k.step(ctx, exchange, message) }
}

// step gives the identity no expiry: as in Kafka, a session outlasts its ticket.
func (k *kerberosLogin) step(ctx context.Context, exchange *kerberos.Exchange, message []byte) Step {
	turn, err := k.service.hashing.ReserveContext(ctx, 1)
	if err != nil {
		return Step{Err: memory.ErrFull}
	}
	defer turn.Release()

	challenge, done, err := exchange.Step(message, k.service.clock.Now())
	client, known := exchange.Client()
	if !known {
		return Step{Err: cmp.Or(err, errors.New("the ticket names no client"))}
	}

	user, unmapped := k.rules.apply(client)
	switch {
	case !done:
		return Step{User: cmp.Or(user, client.String()), Challenge: challenge, Err: err}
	case unmapped != nil:
		return Step{User: client.String(), Err: unmapped}
	}

	pacRequired, err := k.service.pacRealms.admit(k.principal, client, exchange.Account())
	if err != nil {
		return Step{User: user, Err: err}
	}
	principal := userPrincipal(user).WithAliases(k.aliases(user, exchange.Account().Names))
	return Step{User: user, Identity: &Identity{Principal: principal, Mechanism: kerberos.Mechanism, pacRequired: pacRequired}}
}

// aliases returns the users that the rules make of an account's names. The user is always one of them, because a
// ticket without a PAC does not show whether its KDC ignores case.
func (k *kerberosLogin) aliases(user string, account []kerberos.Principal) acl.Aliases {
	principals := []string{userPrefix + user}
	for _, name := range account {
		if other, err := k.rules.apply(name); err == nil {
			principals = append(principals, userPrefix+other)
		}
	}
	return acl.NewAliases(principals...)
}
