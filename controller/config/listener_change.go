package config

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

const (
	protocolMapKey    = "listener.security.protocol.map"
	identificationKey = "ssl.endpoint.identification.algorithm"
)

// ListenersWith returns the client listeners under a broker's dynamic settings, and warnings about those settings that
// have no effect. It returns an error if they contradict what the broker derives from s at start: its registered
// addresses, the HTTP login and, if it is clustered, peer authentication.
func (s *Static) ListenersWith(dynamic map[string]string, clustered bool) ([]Listener, []Warning, error) {
	next := s.With("dynamic setting", dynamic)
	before, _ := s.listeners()
	after, err := next.listeners()
	if err != nil {
		return nil, nil, err
	}
	if s.IsDedicatedController() && len(after.client) > 0 {
		return nil, nil, errors.New("a dedicated controller cannot have client listeners")
	}
	if _, set := s.values["listeners"]; !set {
		before.widen(after)
	}
	err = errors.Join(before.checkChange(after), s.checkHTTPChange(next, before, after), s.checkPeerChange(next, clustered))
	if err != nil {
		return nil, nil, fmt.Errorf("%w; edit the configuration file and restart the broker instead", err)
	}
	warnings := next.listenerWarnings()
	for _, name := range next.Names() {
		if strings.HasSuffix(name, identificationKey) {
			warnings = append(warnings, Warning{Key: name, Text: "dynamic setting: " + name + " has no effect: " +
				"host names are verified only between brokers, as the configuration file specifies"})
		}
	}
	return after.client, slices.DeleteFunc(warnings, func(w Warning) bool { _, ok := dynamic[w.Key]; return !ok }), nil
}

// widen moves the default listener to all interfaces if next has it there. They include its loopback address.
func (set listenerSet) widen(next listenerSet) {
	for i, l := range set.client {
		l.Host = ""
		if slices.Contains(next.client, l) {
			set.client[i] = l
		}
	}
}

func (set listenerSet) checkChange(next listenerSet) error {
	for _, l := range set.client {
		sameName := func(other Listener) bool { return other.Name == l.Name }
		advertised := len(set.advertised) == 0 || slices.ContainsFunc(set.advertised, sameName)
		switch i := slices.IndexFunc(next.client, sameName); {
		case i >= 0 && next.client[i].Protocol != l.Protocol:
			return fmt.Errorf("the security protocol cannot be updated for existing listener %s", l.Name)
		case advertised && (i < 0 || next.client[i] != l):
			return fmt.Errorf("listener %s is advertised to clients, so it must stay on %s", l.Name, l.Addr())
		}
	}
	return nil
}

func (s *Static) requiresLogin() bool {
	set, _ := s.listeners()
	return slices.ContainsFunc(set.client, func(l Listener) bool {
		return l.UsesSASL() || l.UsesTLS() && s.tls(l.Name).ClientAuth == "required"
	})
}

func (s *Static) checkHTTPChange(next *Static, before, after listenerSet) error {
	h := s.HTTP()
	parent, identifies := s.httpsParent()
	nextParent, nextIdentifies := next.httpsParent()
	switch {
	case len(h.Listeners) == 0:
	case !h.AllowAnonymous && !s.requiresLogin() && next.requiresLogin():
		return errors.New("clients would have to authenticate, but HTTP was started without a login and would stay open")
	case slices.ContainsFunc(before.client, Listener.UsesSASL) != slices.ContainsFunc(after.client, Listener.UsesSASL):
		return errors.New("adding the first or removing the last SASL listener changes how HTTP callers log in")
	case h.UsesTLS() && identifies && (!nextIdentifies || parent != nextParent):
		return fmt.Errorf("HTTPS accepts the client certificates of listener %s as a login and would continue to", parent)
	}
	return nil
}

func (s *Static) checkPeerChange(next *Static, clustered bool) error {
	for _, name := range s.controllerNames() {
		before, _ := s.named("listeners", name)
		if after, _ := next.named("listeners", name); after != before {
			return fmt.Errorf("the controller listener %s cannot be added, moved or removed", name)
		}
	}
	if !clustered {
		return nil
	}
	before, _ := s.Peer()
	after, err := next.Peer()
	if err != nil {
		return err
	}
	if before.SecretFile == "" && before.TLS == nil && before.SASL == nil && !s.requiresLogin() && next.requiresLogin() {
		return errors.New("clients would have to authenticate, but brokers would not: set sluice.peer.secret.file")
	}
	if before.Listener.Protocol != after.Listener.Protocol || before.sasl() != after.sasl() ||
		before.TLS != nil && (before.TLS.Listener != after.TLS.Listener ||
			before.TLS.ClientAuth != after.TLS.ClientAuth || before.TLS.SkipHostname != after.TLS.SkipHostname) {
		return errors.New("the change affects how brokers authenticate each other, which they do before they read dynamic settings")
	}
	return nil
}
