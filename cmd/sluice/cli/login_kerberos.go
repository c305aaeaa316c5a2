package cli

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authn"
	"github.com/sluicelog/sluice/cmd/sluice/broker/access/kerberos"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
)

const (
	keytabProperty    = "sasl.kerberos.keytab"
	principalProperty = "sasl.kerberos.principal"
	serviceProperty   = "sasl.kerberos.service.name"
)

func isKerberos(mechanism string) bool { return strings.EqualFold(mechanism, kerberos.Mechanism) }

// impliesKerberos reports whether properties rely on GSSAPI being the default mechanism of Kafka's clients.
func impliesKerberos(props properties, jaas authn.JAASEntry) bool {
	switch {
	case props.get("sasl.mechanism", "") != "":
		return false
	case jaas.Module != "":
		return jaas.Module == authn.KerberosModule
	}

	named := cmp.Or(props.get(keytabProperty, ""), props.get(principalProperty, ""), props.get(serviceProperty, ""))
	return named != "" && props.get("sasl.username", "") == ""
}

// withoutMissing drops the files that do not exist, unless none does.
func withoutMissing(files []string) []string {
	existing := slices.DeleteFunc(slices.Clone(files), func(file string) bool {
		_, err := os.Stat(file)
		return errors.Is(err, fs.ErrNotExist)
	})
	if len(existing) == 0 {
		return files
	}
	return existing
}

// kerberosLogin reads the options of Java's login module, librdkafka's properties, and MIT's variables for what they lack.
func (e *env) kerberosLogin(props properties, jaas map[string]string) (kerberos.Login, error) {
	files := withoutMissing(filepath.SplitList(e.getenv("KRB5_CONFIG")))
	if file := config.FromEnv(e.environ)["sluice.kerberos.config.file"]; file != "" {
		files = []string{file}
	}
	krb5, err := kerberos.ReadConfig(files...)
	if err != nil {
		return kerberos.Login{}, usagef("%w", err)
	}

	login := kerberos.Login{
		Principal: cmp.Or(props.get(principalProperty, jaas["principal"]), props.get("sasl.username", "")),
		Keytab:    props.get(keytabProperty, ""),
		Service:   cmp.Or(props.get(serviceProperty, jaas["serviceName"]), "kafka"),
		Config:    krb5,
	}
	if !strings.EqualFold(jaas["useKeyTab"], "false") {
		login.Keytab = cmp.Or(login.Keytab, jaas["keyTab"])
	}
	if login.Keytab == "" || strings.EqualFold(jaas["useTicketCache"], "true") {
		login.TicketFile = cmp.Or(jaas["ticketCache"], e.getenv("KRB5CCNAME"), krb5.TicketFile())
	}
	return login, nil
}

func (e *env) kerberosMechanisms(props properties, jaas map[string]string) ([]sasl.Mechanism, error) {
	login, err := e.kerberosLogin(props, jaas)
	if err != nil {
		return nil, err
	}
	login.Principal = cmp.Or(e.login.user, login.Principal)
	login.Keytab = cmp.Or(login.Keytab, e.getenv("KRB5_CLIENT_KTNAME"))

	client, err := login.Client(e.surroundings.Network, clock.System)
	if err != nil {
		return nil, failf(exitDenied, "Kerberos: %v", err)
	}
	return []sasl.Mechanism{client}, nil
}

func (e *env) kerberosMirrorLogin(props properties, jaas map[string]string) (*mirrors.SASL, error) {
	login, err := e.kerberosLogin(props, jaas)
	if err != nil {
		return nil, err
	}
	if login.Keytab == "" {
		return nil, usagef("%s: a mirror outlasts a ticket, so it needs a keytab: set keyTab in sasl.jaas.config, or %s", props.name, keytabProperty)
	}

	principal, secret, err := login.Export()
	if err != nil {
		return nil, usagef("%s: %w", props.name, err)
	}
	return &mirrors.SASL{Mechanism: kerberos.Mechanism, User: principal, Password: secret}, nil
}
