package config

import (
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Listener is one entry of listeners or advertised.listeners.
type Listener struct {
	Name string
	// Protocol is PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL.
	Protocol string
	// Host is empty for "all interfaces".
	Host string
	Port int32
}

// Addr is host:port, as net.Listen takes it.
func (l Listener) Addr() string { return net.JoinHostPort(l.Host, strconv.Itoa(int(l.Port))) }

// UsesTLS reports whether the protocol is SSL or SASL_SSL.
func (l Listener) UsesTLS() bool { return strings.HasSuffix(l.Protocol, "SSL") }

// UsesSASL reports whether the protocol is SASL_PLAINTEXT or SASL_SSL.
func (l Listener) UsesSASL() bool { return strings.HasPrefix(l.Protocol, "SASL") }

// listenerSet is what the listener keys say together.
type listenerSet struct {
	client     []Listener // to be opened for clients
	advertised []Listener // empty: chosen per connection
}

var listenerForm = regexp.MustCompile(
	`^([^:/]+)://(?:\[([0-9a-zA-Z:.%_-]*)\]|([^\[\]/]*)):([0-9]{1,5})$`)

func parseListener(key, item string) (Listener, error) {
	m := listenerForm.FindStringSubmatch(item)
	if m == nil {
		return Listener{}, invalid(key, item, "not of the form NAME://host:port")
	}
	port, err := strconv.ParseUint(m[4], 10, 16)
	if err != nil {
		return Listener{}, invalid(key, item, "the port is above 65535")
	}
	return Listener{Name: strings.ToUpper(m[1]), Host: m[2] + m[3], Port: int32(port)}, nil
}

// listeners joins listeners, advertised.listeners, controller.listener.names and
// listener.security.protocol.map. Kafka's controller listeners are left out: see ControllerListener.
func (s *Static) listeners() (listenerSet, error) {
	protocols, err := s.protocolMap()
	if err != nil {
		return listenerSet{}, err
	}
	controllers := splitList(strings.ToUpper(s.Get("controller.listener.names")))
	var set listenerSet
	var errs []error
	for _, item := range splitList(s.Get("listeners")) {
		l, err := parseListener("listeners", item)
		if err != nil {
			return listenerSet{}, err
		}
		if slices.Contains(controllers, l.Name) {
			continue
		}
		if l.Protocol, err = protocolOf(protocols, l.Name); err != nil {
			errs = append(errs, err)
		}
		set.client = append(set.client, l)
	}
	errs = append(errs, s.checkListeners(set.client)...)
	advertised := s.Get("advertised.listeners")
	if strings.EqualFold(advertised, "auto") {
		advertised = ""
	}
	for _, item := range splitList(advertised) {
		l, err := parseListener("advertised.listeners", item)
		if err != nil {
			return listenerSet{}, err
		}
		if slices.Contains(controllers, l.Name) {
			continue
		}
		errs = append(errs, checkAdvertised(set, l)...)
		l.Protocol, _ = protocolOf(protocols, l.Name)
		set.advertised = append(set.advertised, l)
	}
	return set, errors.Join(errs...)
}

// FurtherControllerListeners returns the entries of listeners that have a later name of controller.listener.names. They
// serve only --bootstrap-controller. The error names those that are left out because they have no valid protocol.
func (s *Static) FurtherControllerListeners() ([]Listener, error) {
	var p Peer
	names := s.controllerNames()
	if len(names) < 2 || s.IsBrokerOnly() || s.peerListener(&p) != nil {
		return nil, nil
	}

	var further []Listener
	var errs []error
	for i, name := range names {
		l, _ := s.named("listeners", name) // NewStatic has checked the syntax.
		isFurther := i > 0 && !slices.Contains(names[:i], name)
		isForPeers := name == p.Listener.Name || (l.Port != 0 && l.Addr() == p.Listener.Addr())
		if l.Name == "" || !isFurther || isForPeers {
			continue
		}

		var err error
		if l.Protocol, err = s.controllerProtocol(name); err != nil {
			errs = append(errs, err)
			continue
		}
		further = append(further, l)
	}
	return further, errors.Join(errs...)
}

// AdvertisedListener returns the entry of advertised.listeners that has a name, if it has a host.
func (s *Static) AdvertisedListener(name string) (Listener, bool) {
	l, _ := s.named("advertised.listeners", name) // NewStatic has checked the syntax.
	return l, l.Host != "" && !net.ParseIP(l.Host).IsUnspecified()
}

func (s *Static) checkListeners(client []Listener) (errs []error) {
	if len(client) == 0 && !s.IsDedicatedController() {
		errs = append(errs, errors.New("listeners names no listener for clients"))
	}
	for i, l := range client {
		for _, other := range client[:i] {
			if other.Name == l.Name {
				errs = append(errs, fmt.Errorf("listeners: each listener must have a "+
					"different name, but %s appears twice", l.Name))
			}
			if l.Port != 0 && other.Addr() == l.Addr() {
				errs = append(errs, fmt.Errorf("listeners: %s and %s both listen on %s",
					other.Name, l.Name, l.Addr()))
			}
		}
		if l.UsesTLS() {
			if err := s.tls(l.Name).check(); err != nil {
				errs = append(errs, err)
			}
		}
	}
	return errs
}

func checkAdvertised(set listenerSet, l Listener) (errs []error) {
	if !slices.ContainsFunc(set.client, func(c Listener) bool { return c.Name == l.Name }) {
		errs = append(errs, fmt.Errorf("advertised.listeners names %s, which is not in listeners",
			l.Name))
	}
	if slices.ContainsFunc(set.advertised, func(a Listener) bool { return a.Name == l.Name }) {
		errs = append(errs, fmt.Errorf("advertised.listeners names %s twice", l.Name))
	}
	switch {
	case l.Host == "":
		errs = append(errs, fmt.Errorf("advertised.listeners: %s has no host that a client could "+
			"connect to; remove the setting to derive the address from each connection", l.Name))
	case l.Host == "0.0.0.0" || l.Host == "::":
		errs = append(errs, fmt.Errorf("advertised.listeners cannot use the nonroutable "+
			"meta-address %s. Use a routable IP address, or leave the key out", l.Host))
	}
	return errs
}

// protocolMap reads listener.security.protocol.map.
func (s *Static) protocolMap() (map[string]string, error) {
	return parseProtocolMap(s.Get(protocolMapKey))
}

func parseProtocolMap(value string) (map[string]string, error) {
	protocols := make(map[string]string)
	for _, item := range strings.Split(value, ",") {
		if item = strings.TrimSpace(item); item == "" {
			continue
		}
		name, protocol, ok := strings.Cut(item, ":")
		if !ok {
			return nil, invalid(protocolMapKey, value, "not NAME:PROTOCOL pairs")
		}
		protocols[strings.ToUpper(strings.TrimSpace(name))] =
			strings.ToUpper(strings.TrimSpace(protocol))
	}
	return protocols, nil
}

func protocolOf(protocols map[string]string, name string) (string, error) {
	switch protocol := protocols[name]; protocol {
	case "PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL":
		return protocol, nil
	case "":
		return "", fmt.Errorf("no security protocol defined for listener %s: add it to "+
			"listener.security.protocol.map or, if it is the controller listener, to controller.listener.names", name)
	default:
		return "", fmt.Errorf("listener.security.protocol.map gives listener %s the unknown "+
			"protocol %s", name, protocol)
	}
}
