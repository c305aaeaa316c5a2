package node

import (
	"crypto/x509"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/keystore"
	"github.com/sluicelog/sluice/controller/config"
)

// validate checks this broker's proposed dynamic settings before they are stored. set names the TLS keys that the
// request sets, and listeners are the client listeners after the change.
func (k *keyring) validate(dynamic map[string]string, set []string, listeners []config.Listener) error {
	current, next := k.config.Layers(), config.NewLayers(k.config.Static(), nil, dynamic)
	unused := slices.Clone(set)
	for _, l := range k.after(listeners) {
		settings, before := l.settings(next), len(unused)
		unused = slices.DeleteFunc(unused, func(name string) bool {
			return strings.HasPrefix(name, "listener.name."+strings.ToLower(settings.Listener)+".ssl.")
		})
		// Setting the same location again is how Kafka's users ask for a reload, so that is validated too.
		if l.Source != nil && len(unused) == before && reflect.DeepEqual(settings, l.settings(current)) {
			continue
		}
		if err := l.validate(settings, next); err != nil {
			return err
		}
	}
	if len(unused) > 0 {
		return fmt.Errorf("%s does not name a TLS listener of this broker in lower case", unused[0])
	}
	return nil
}

// after returns the keyring's entries for the given client listeners, peers and HTTP. A new listener has no Source.
func (k *keyring) after(listeners []config.Listener) []listenerKeys {
	all := slices.DeleteFunc(k.all(), func(l listenerKeys) bool {
		return l.name != peerKeys && l.name != httpKeys && !slices.ContainsFunc(listeners, func(c config.Listener) bool { return c.Name == l.name })
	})
	for _, c := range listeners {
		if c.UsesTLS() && !slices.ContainsFunc(all, func(l listenerKeys) bool { return c.Name == l.name }) {
			all = append(all, listenerKeys{name: c.Name, settings: tlsSettingsOf(c.Name)})
		}
	}
	return all
}

func tlsSettingsOf(listener string) func(*config.Layers) config.TLS {
	return func(l *config.Layers) config.TLS { return l.TLS(listener) }
}

func (l listenerKeys) validate(settings config.TLS, layers *config.Layers) error {
	if err := settings.Validate(); err != nil {
		return err
	}
	m, err := keystore.Load(settings)
	if err != nil || l.name == httpKeys || l.Source == nil { // The rules below are those of open Kafka listeners.
		return err
	}
	allows := func(key string) bool {
		return layers.BrokerFlag(key) || layers.BrokerFlag("listener.name."+strings.ToLower(settings.Listener)+"."+key)
	}
	old, next := l.Material().Pairs[0].Leaf, m.Pairs[0].Leaf
	if !allows("ssl.allow.dn.changes") && !strings.EqualFold(old.Subject.String(), next.Subject.String()) {
		return fmt.Errorf("the new certificate has another distinguished name than %q, which needs ssl.allow.dn.changes=true", old.Subject)
	}
	for _, name := range alternativeNames(old) {
		if !allows("ssl.allow.san.changes") && !slices.Contains(alternativeNames(next), name) {
			return fmt.Errorf("the new certificate lacks the alternative name %q, which needs ssl.allow.san.changes=true", name)
		}
	}
	if l.name != peerKeys {
		return nil
	}
	// The other brokers may have either truststore.
	for _, roots := range []*x509.CertPool{l.Material().Roots(), m.Roots()} {
		if err := keystore.VerifyServer(keystore.Chain(m.Pairs[0]), roots, ""); err != nil {
			return fmt.Errorf("the brokers would no longer trust each other; add a new CA to all truststores first: %w", err)
		}
	}
	return nil
}

func alternativeNames(c *x509.Certificate) []string {
	names := slices.Concat(c.DNSNames, c.EmailAddresses)
	for _, ip := range c.IPAddresses {
		names = append(names, ip.String())
	}
	for _, uri := range c.URIs {
		names = append(names, uri.String())
	}
	return names
}
