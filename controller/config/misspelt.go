package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// restrictions are the settings that restrict access, each with the value that does not.
var restrictions = map[string]string{
	"authorizer.class.name": "", "listener.security.protocol.map": "", "connections.max.reauth.ms": "0",
	"ssl.client.auth": "none", "ssl.truststore.location": "", "ssl.truststore.certificates": "",
	"ssl.enabled.protocols": "", "ssl.cipher.suites": "", "ssl.principal.mapping.rules": "DEFAULT",
	"sasl.enabled.mechanisms": "", "sasl.oauthbearer.expected.audience": "", "sasl.oauthbearer.expected.issuer": "",
	"sluice.peer.secret.file": "", "sluice.security.max.staleness.ms": "0", "sluice.http.allowed.hosts": "*",
	"sluice.http.read.only": "false", "sluice.http.metrics": "all", "sluice.http.records": "all", "sluice.http.transactions": "all",
	"sluice.console.oidc.issuer": "", "sluice.console.oidc.allowed.groups": "", "sluice.console.oidc.groups.claim": "",
}

// maxTypos is the distance up to which an unknown key is taken for a restriction.
const maxTypos = 2

var mechanismPrefixes = []string{"plain", "scram-sha-256", "scram-sha-512", "oauthbearer", "gssapi"}

// MisspeltRestrictions returns the settings that would restrict access if their key or listener prefix were spelt correctly.
func (s *Static) MisspeltRestrictions() []Warning {
	var found []Warning
	for _, name := range s.Names() {
		key, remedy := s.misspelling(name)
		if value := strings.TrimSpace(s.values[name]); key != "" && value != "" && !strings.EqualFold(value, restrictions[key]) && s.canRestrict(key) {
			found = append(found, Warning{Key: name, Text: fmt.Sprintf("%s: %+q would restrict access but is not read: %s, or remove it",
				s.origin[name], name, remedy)})
		}
	}
	return found
}

// canRestrict reports whether a listener has the protocol that a key is about.
func (s *Static) canRestrict(key string) bool {
	set, _ := s.listeners()
	switch {
	case strings.HasPrefix(key, "ssl."):
		return s.UsesTLS()
	case strings.HasPrefix(key, "sasl."), key == "connections.max.reauth.ms":
		return slices.ContainsFunc(set.client, Listener.UsesSASL)
	}
	return true
}

// misspelling returns the restriction that a name stands for without setting it, or "".
func (s *Static) misspelling(name string) (key, remedy string) {
	k, isKnown := BrokerKey(name)
	if !isKnown {
		return s.nearestRestriction(name)
	}
	rest, prefixed := strings.CutPrefix(name, "listener.name.")
	if _, restricts := restrictions[k.Name]; !restricts || !prefixed {
		return "", ""
	}
	listener, mechanism, _ := strings.Cut(strings.TrimSuffix(rest, "."+k.Name), ".")
	switch {
	case !slices.ContainsFunc(perListenerKeys, func(p string) bool { return strings.HasPrefix(k.Name, p) }):
		return k.Name, "write it as " + k.Name
	case !s.definesListener(strings.ToUpper(listener)):
		return k.Name, "use the prefix of an existing listener"
	case name != strings.ToLower(name):
		return k.Name, "write it as " + strings.ToLower(name)
	case mechanism != "" && (strings.HasPrefix(k.Name, "ssl.") || !slices.Contains(mechanismPrefixes, mechanism)):
		return k.Name, "write it as " + listenerPrefix(listener) + k.Name
	}
	return "", ""
}

// definesListener includes the listeners that only the protocol map names, which other brokers or a later change may open.
func (s *Static) definesListener(name string) bool {
	open, _ := s.named("listeners", name)
	mapped, _ := parseProtocolMap(s.values[protocolMapKey])
	return open.Name != "" || mapped[name] != "" || name == httpsListener || slices.Contains(s.controllerNames(), name)
}

// nearestRestriction compares an unknown key with the restrictions, after anything that resembles a listener prefix.
func (s *Static) nearestRestriction(name string) (key, remedy string) {
	if known(name) || providerSetting.MatchString(name) {
		return "", ""
	}
	parts := strings.Split(fold(name), ".")
	prefixed := distance(parts[0], "listener", maxTypos) <= maxTypos || parts[0] == "listenername"
	for i := range parts {
		suffix := strings.Join(parts[i:], ".")
		for _, key := range slices.Sorted(maps.Keys(restrictions)) {
			switch {
			case distance(suffix, key, maxTypos) > maxTypos && (key != "ssl.client.auth" || !strings.HasPrefix(suffix, key)):
			case i > 0:
				return key, "write it as listener.name.LISTENER." + key
			case s.values[key] == "":
				return key, "write it as " + key
			}
		}
		if !prefixed {
			break
		}
	}
	return "", ""
}
