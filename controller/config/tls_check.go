package config

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
)

// tlsInUse returns the settings of every client, peer and HTTP listener that uses TLS.
func (s *Static) tlsInUse() []TLS {
	var all []TLS
	set, _ := s.listeners()
	for _, l := range set.client {
		if strings.HasSuffix(l.Protocol, "SSL") {
			all = append(all, s.tls(l.Name))
		}
	}
	if p, _ := s.Peer(); p.TLS != nil && len(p.Seeds) > 0 {
		all = append(all, *p.TLS)
	}
	if s.HTTP().UsesTLS() {
		all = append(all, NewLayers(s, nil, nil).HTTPS())
	}
	return all
}

// UsesTLS reports whether any client, peer or HTTP listener uses TLS.
func (s *Static) UsesTLS() bool { return len(s.tlsInUse()) > 0 }

// encryptedListeners returns the names of the listeners that accept TLS connections.
func (s *Static) encryptedListeners() (names []string) {
	for _, t := range s.tlsInUse() {
		names = append(names, t.Listener)
	}

	further, _ := s.FurtherControllerListeners()
	for _, l := range further {
		if l.UsesTLS() {
			names = append(names, l.Name)
		}
	}
	return names
}

// listenerWarnings reports listener and TLS settings that are not enforced.
func (s *Static) listenerWarnings() []Warning {
	var warnings []Warning
	var encrypted []string
	const clientAuth = "ssl.client.auth"
	for _, t := range s.tlsInUse() {
		if slices.Contains(encrypted, t.Listener) {
			continue
		}
		encrypted = append(encrypted, t.Listener)
		warnings = append(warnings, t.Warnings()...)
		if s.Get(clientAuth) != "none" && t.ClientAuth == "none" && NewLayers(s, nil, nil).ignoresGlobalClientAuth(t.Listener) {
			warnings = append(warnings, Warning{Key: clientAuth, Text: fmt.Sprintf("%s does not apply to the SASL_SSL listener %s, "+
				"as in Kafka; to ask for client certificates there, set %s", clientAuth, t.Listener, listenerPrefix(t.Listener)+clientAuth)})
		}
	}
	encrypted = s.encryptedListeners()
	for _, name := range s.Names() {
		if reason := s.whyUnused(name, encrypted); reason != "" {
			warnings = append(warnings, Warning{Key: name, Text: fmt.Sprintf("%s: %s has no effect: %s", s.origin[name], name, reason)})
		}
	}
	return warnings
}

// perListenerKeys are the prefixes of the keys that listener.name.<listener>. can override.
var perListenerKeys = []string{"ssl.", "sasl.", "connections.max.reauth.ms", "principal.builder.class"}

// whyUnused returns the reason why nothing reads a listener or TLS setting, or "". NewStatic reports unknown and inert keys.
func (s *Static) whyUnused(name string, encrypted []string) string {
	key, ok := BrokerKey(name)
	if !ok || key.Inert {
		return ""
	}
	isTLS := strings.HasPrefix(key.Name, "ssl.")
	rest, prefixed := strings.CutPrefix(name, "listener.name.")
	if !prefixed {
		if isTLS && len(encrypted) == 0 {
			return "no listener uses TLS"
		}
		return ""
	}
	listener, _, _ := strings.Cut(strings.ToUpper(rest), ".")
	open, _ := s.named("listeners", listener)
	switch {
	case open.Name == "" && !slices.Contains(encrypted, listener) && !slices.Contains(s.controllerNames(), listener):
		return "there is no listener " + listener
	case isListenerLimit(key) && (open.Name == "" || slices.Contains(s.controllerNames(), listener)):
		return key.Name + " applies only to Kafka client listeners"
	case !isListenerLimit(key) && !slices.ContainsFunc(perListenerKeys, func(p string) bool { return strings.HasPrefix(key.Name, p) }):
		return key.Name + " cannot be set per listener"
	case name != strings.ToLower(name):
		return "write it in lower case, as " + strings.ToLower(name)
	case (isTLS || isListenerLimit(key)) && name != listenerPrefix(listener)+key.Name:
		return "write it as " + listenerPrefix(listener) + key.Name
	case isTLS && !slices.Contains(encrypted, listener):
		return "listener " + listener + " does not accept TLS connections"
	}
	return ""
}

// requireListenerPrefix rejects dynamic TLS settings that name no listener, as Kafka does.
func requireListenerPrefix(names []string) error {
	bare := slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		key, known := BrokerKey(name)
		return !known || key.Inert || !strings.HasPrefix(name, "ssl.") || name == "ssl.client.auth" || name == identificationKey
	})
	if len(bare) == 0 {
		return nil
	}
	return kafkaproto.Faultf(kerr.InvalidRequest, "These security configs can be dynamically updated only per-listener "+
		"using the listener prefix: [%s]", strings.Join(bare, ", "))
}
