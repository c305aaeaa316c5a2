package config

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
)

// Peer is how the brokers of a cluster reach each other: as sluice.seeds and sluice.peer.* say, else as
// Kafka's keys of controllers do, so that a server.properties of Kafka's means here what it meant there.
type Peer struct {
	// Seeds are the brokers to found a cluster with, or whose cluster to join, as they are written
	// (host:port, or id@host:port). None: this broker is alone.
	Seeds []string
	// Listener is where other brokers are listened for, and From the key that says so. Without one it is on
	// loopback, at the port behind that of the first client listener (0: any).
	Listener Listener
	From     string
	// Advertised is where other brokers reach this one, host:port; "" when no key says so.
	Advertised string
	SecretFile string
	// TLS, if not nil, encrypts the connections between brokers. Unless its ClientAuth is "required", the secret is
	// sufficient where the brokers' certificates are not valid for client authentication.
	TLS *TLS
	// SASL, if not nil, names the credentials that stand in for SecretFile.
	SASL *PeerSASL
}

// Peer reads the keys. An error is a sentence that says what to set.
func (s *Static) Peer() (Peer, error) {
	p := Peer{Seeds: s.seeds(), SecretFile: s.Get("sluice.peer.secret.file"), Advertised: s.Get("sluice.peer.advertised")}
	if err := s.peerListener(&p); err != nil {
		return p, err
	}
	protocol, err := s.controllerProtocol(p.Listener.Name)
	if err != nil && len(s.controllerNames()) == 0 {
		return p, fmt.Errorf("%w; this is the listener between brokers, which needs a port of its own: "+
			"to choose its name and address, set sluice.peer.listener=NAME://host:port", err)
	}
	if err != nil {
		return p, err
	}
	sasl := s.peerSASL(p.Listener.Name, protocol)
	secured := p.Listener.Name // whose ssl.* settings count
	if between, name := s.interBroker(); !strings.HasSuffix(protocol, "SSL") && strings.HasSuffix(between, "SSL") {
		protocol, secured = between, name // what is encrypted in Kafka goes over this listener here
	}
	p.Listener.Protocol = protocol
	err = s.securePeer(&p, secured, sasl)
	return p, err
}

// seeds are the other brokers that the configuration names.
func (s *Static) seeds() []string {
	if own := splitList(s.Get("sluice.seeds")); len(own) > 0 {
		return own
	}
	if voters := splitList(s.Get("controller.quorum.voters")); len(voters) > 0 {
		id, _, _ := strings.Cut(voters[0], "@")
		if node, ok := s.NodeOf(); len(voters) == 1 && !s.IsDedicatedController() && (!ok || id == strconv.Itoa(int(node))) {
			return nil // an installation of one node names itself
		}
		return voters
	}
	servers := splitList(s.Get("controller.quorum.bootstrap.servers"))
	if len(servers) == 1 && !s.IsBrokerOnly() && !s.IsDedicatedController() {
		return nil // the same, or a SoleSeed
	}
	return servers
}

// controllerNames are the names of Kafka's controller listeners.
func (s *Static) controllerNames() []string {
	return splitList(strings.ToUpper(s.Get("controller.listener.names")))
}

// peerListener finds the listener: sluice.peer.listener, the first of Kafka's controller listeners, or the
// port beside the clients'.
func (s *Static) peerListener(p *Peer) error {
	const key = "sluice.peer.listener"
	names := append(s.controllerNames(), "PLAINTEXT")
	if item := s.Get(key); item != "" {
		if !strings.Contains(item, "://") {
			item = names[0] + "://" + item
		}
		var err error
		p.From = key
		p.Listener, err = parseListener(key, item)
		return err
	}
	open, err := s.named("listeners", names[0])
	if err != nil {
		return err
	}
	if len(names) > 1 && open.Name != "" {
		p.Listener, p.From = open, "listeners"
		advertised, err := s.named("advertised.listeners", names[0])
		if p.Advertised == "" && advertised.Host != "" {
			p.Advertised = advertised.Addr()
		}
		return err
	}
	p.Listener = Listener{Name: names[0], Host: "127.0.0.1"}
	set, err := s.listeners()
	if err == nil && len(set.client) > 0 && set.client[0].Port > 0 {
		p.Listener.Port = set.client[0].Port + 1
	}
	return err
}

// named gives the entry of a key that has the listener's name; the zero Listener when there is none.
func (s *Static) named(key, name string) (Listener, error) {
	for _, item := range splitList(s.Get(key)) {
		if strings.EqualFold(item, "auto") {
			continue
		}
		l, err := parseListener(key, item)
		if err != nil || l.Name == name {
			return l, err
		}
	}
	return Listener{}, nil
}

// controllerProtocol is what the brokers speak among themselves. As in Kafka a controller listener without an
// entry in a map that nobody has set speaks PLAINTEXT, unless another listener is named after a safer protocol.
func (s *Static) controllerProtocol(name string) (string, error) {
	const key = "listener.security.protocol.map"
	protocols, err := s.protocolMap()
	if err != nil {
		return "", err
	}
	if protocol := protocols[name]; protocol != "" {
		if !slices.Contains(securityProtocols, protocol) {
			return "", invalid(key, s.Get(key), "listener "+name+" has the unknown protocol "+protocol)
		}
		return protocol, nil
	}
	_, _, set := s.Lookup(key)
	safer := func(item string) bool {
		name, _, _ := strings.Cut(strings.ToUpper(item), ":")
		return name != "PLAINTEXT" && slices.Contains(securityProtocols, name)
	}
	if set || slices.ContainsFunc(append(splitList(s.Get("listeners")), s.controllerNames()...), safer) {
		return "", fmt.Errorf("no security protocol defined for listener %s: add it to %s", name, key)
	}
	return "PLAINTEXT", nil
}

var securityProtocols = []string{"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"}

// interBroker is the protocol that Kafka's brokers replicate over, and the listener that has it; "" when no
// key says so.
func (s *Static) interBroker() (protocol, listener string) {
	if name := strings.ToUpper(s.Get("inter.broker.listener.name")); name != "" {
		protocols, _ := s.protocolMap()
		return protocols[name], name
	}
	protocol, _, _ = s.Lookup("security.inter.broker.protocol")
	return protocol, protocol
}

// checkPeers is crossCheck's for a broker that is not alone: what Kafka's keys cannot mean here is said.
func (s *Static) checkPeers() ([]Warning, error) {
	if len(s.seeds()) == 0 {
		return nil, nil
	}
	p, err := s.Peer()
	if err != nil {
		return nil, err
	}
	var warnings []Warning
	add := func(key, format string, args ...any) {
		warnings = append(warnings, Warning{Key: key, Text: fmt.Sprintf(format, args...)})
	}
	// Sluice's own peer settings leave no doubt about the port and the credentials.
	chosen := p.From == "sluice.peer.listener" && p.SecretFile != ""
	if strings.HasPrefix(p.Listener.Protocol, "SASL") && p.SASL == nil && !chosen {
		by := "their certificates"
		if p.SecretFile != "" {
			by = "the secret of sluice.peer.secret.file"
		}
		add("controller.listener.names", "SASL is not used between brokers: they authenticate with %s", by)
	}
	_, shared := s.InterBrokerListener()
	if _, name := s.interBroker(); name != "" && name != p.Listener.Name && !shared && !chosen && !s.IsDedicatedController() {
		add("inter.broker.listener.name", "brokers replicate over %s: %s serves only clients", s.describePeerListener(p), name)
	}
	// Kafka's stock server.properties has these at 1, for a broker that is alone.
	for _, key := range internalReplicationKeys {
		if v, _, ok := s.Lookup(key); ok && v == "1" {
			add(key, "%s=1: each partition is unavailable while its only broker is down; remove the setting to get "+
				"three replicas as soon as there are three brokers", key)
		}
	}
	return append(warnings, s.checkOwnSeed(p)...), nil
}

// describePeerListener gives the protocol and address of the listener between brokers, and the setting that changes it.
func (s *Static) describePeerListener(p Peer) string {
	l := p.Listener
	if p.From == "listeners" {
		return fmt.Sprintf("the controller listener (%s://%s, protocol %s)", l.Name, l.Addr(), l.Protocol)
	}

	set, _ := s.listeners()
	remoteSeed := slices.ContainsFunc(p.Seeds, func(seed string) bool { return !Local(seed) })
	if p.From == "" && remoteSeed && len(set.client) > 0 { // The node then binds the clients' interface.
		l.Host = set.client[0].Host
	}
	l.Host = cmp.Or(l.Host, "0.0.0.0")
	return fmt.Sprintf("sluice.peer.listener (%s, protocol %s)", l.Addr(), l.Protocol)
}

// Local reports whether an address, host:port or id@host:port, can only mean this machine.
func Local(addr string) bool {
	if _, at, ok := strings.Cut(addr, "@"); ok {
		addr = at
	}
	host, _, err := net.SplitHostPort(addr)
	ip := net.ParseIP(host)
	return err == nil && (strings.EqualFold(host, "localhost") || ip != nil && ip.IsLoopback())
}
