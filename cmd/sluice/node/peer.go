package node

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/audit"
	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authn"
	"github.com/sluicelog/sluice/cmd/sluice/broker/datadir"
	"github.com/sluicelog/sluice/cmd/sluice/broker/host/mounts"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
	"github.com/sluicelog/sluice/replica/liveness"
	"github.com/sluicelog/sluice/replica/member"
	"github.com/sluicelog/sluice/replica/transport"
)

// listenForPeers opens the way to the other brokers. Unless all of them are on this machine it takes a
// secret or mutual TLS (ruling 22).
func (n *Node) listenForPeers(c *cluster, fsys vfs.FS, joined bool) error {
	p, err := n.o.Static.Peer()
	if err != nil {
		return err
	}
	o, l, err := n.peerOptions(&p, c)
	if err != nil {
		return err
	}
	o.FailureDelay, o.OnRejected = n.authn.FailureDelay(), func(remote net.Addr, reason error) {
		addr, _ := netip.ParseAddrPort(remote.String()) // A TCP address is valid.
		actor := audit.Actor{Addr: addr.Addr().Unmap(), Listener: cmp.Or(c.shared.listener.Name, l.Name), Request: "peer connection"}
		n.audit.AuthenticationFailed(actor, "peer", reason.Error())
	}
	// A dedicated controller cannot tell whether clients use TLS before it has the metadata, which holds their credentials.
	o.Encrypt = n.o.Static.UsesTLS() || n.o.Static.IsDedicatedController()
	o.RecordedLevel, _ = store.RecordedLevel(fsys, n.o.Dir)        // A new directory has none, and the store reports any other error.
	if !o.Encrypt && joined && o.RecordedLevel < feature.Level13 { // An older release leaves no note in addressFileName.
		o.Encrypt = mayHaveDynamicTLS(fsys, n.o.Dir, n.o.Static)
	}
	c.sharePort(&o)
	c.tcp, err = transport.NewTCP(o)
	if errors.Is(err, transport.ErrUnguarded) {
		return unguardedListener(p, l)
	}
	if err != nil {
		return fmt.Errorf("listen for other brokers on %s: %w", o.Listen, err)
	}
	n.keys.onOpen(c.tcp.Encrypt) // A TLS listener can be added without a restart.
	c.byPrincipal = o.Authorize != nil
	if c.byPrincipal || len(o.Alternates) > 0 && o.Alternates[0].Authorize != nil {
		n.keys.periodically(c.tcp.Reauthorize)
	}
	if datadir.WorldReadable(p.SecretFile) && !isContainerSecret(p.SecretFile) {
		n.o.Logger.Warn("sluice.peer.secret.file is readable by all local users, who could join as a broker; chown it to this "+
			"broker's user, and then run chmod o-r on it", "file", p.SecretFile, "uid", os.Geteuid())
	}
	if len(o.Secret) == 0 && o.TLS == nil && authn.Required(n.o.Static) {
		n.o.Logger.Warn("clients must authenticate, but any local process can join as a broker; set sluice.peer.secret.file")
	}
	c.peer = peerAddress(p, c.tcp.Addr(), n.o.Static)
	if c.shared.isClient && p.Advertised == "" {
		c.peer = n.sharedAddress(c, p)
	} else if p.TLS != nil && !p.TLS.SkipHostname && p.Advertised == "" {
		c.peer = certifiedAddress(c.peer, o.TLS.Certificates[0].Leaf, l.Host, n.config.Broker().Advertised)
	}
	n.o.Logger.Info("listening for other brokers", "addr", c.tcp.Addr().String(), "advertised", c.peer,
		"secret", p.SecretFile != "", "sasl", p.SecretFile == "" && len(o.Secret) > 0, "tls", o.TLS != nil || (o.Encrypt && len(o.Secret) > 0))
	if c.shared.isClient {
		l.Port = 0 // The advertised port of a client listener may be forwarded.
	}
	addr := c.peer
	if configuredAddress(p, n.o.Static) == "" && !slices.Contains(c.seeds, addr) && !c.shared.isClient && p.TLS != nil &&
		slices.ContainsFunc(c.seeds, n.keys.certifiesPeer) {
		addr = "" // A founder keeps the seed by which the others found it.
	}
	n.checkPeerFiles(o, p, l, addr)
	return nil
}

// peerOptions loads the credentials of the peer listener and chooses its address.
func (n *Node) peerOptions(p *config.Peer, c *cluster) (o transport.Options, l config.Listener, err error) {
	o = transport.Options{Node: transport.NoNode, Incarnation: c.incarnation, Clock: n.o.Machine.clock(), Network: n.o.Machine.Network,
		Logger: n.o.Logger.With("component", "transport"), Member: c.admits, Hung: c.isHung, Seeds: c.seeds, Avoid: c.addresses.avoids}
	if err = n.securePeers(&o, p, c); err != nil {
		return o, l, err
	}
	if o.Alternates, err = n.peerAlternates(o, c); err != nil {
		return o, l, err
	}
	guarded := len(o.Secret) > 0 || o.TLS != nil
	var clients config.Listener
	if all := n.config.Broker().Listeners; len(all) > 0 {
		clients = all[0]
	}
	loopbackPeers := slices.ContainsFunc(o.Alternates, func(a transport.Options) bool { return len(a.Secret) == 0 && a.TLS == nil })
	l = peerListener(*p, clients, c.seeds, guarded && !loopbackPeers)
	if far := slices.IndexFunc(c.seeds, isFar); !guarded && far >= 0 {
		return o, l, unguarded("this broker is configured to connect to " + c.seeds[far])
	}
	o.Listen = l.Addr()
	return o, l, nil
}

// securePeers sets the secrets and the TLS configuration of o.
func (n *Node) securePeers(o *transport.Options, p *config.Peer, c *cluster) error {
	if err := n.peerSecrets(o, p); err != nil || p.TLS == nil {
		return err
	}
	if err := n.encryptPeers(o, *p, c); err != nil {
		return fmt.Errorf("TLS between brokers: %w", err)
	}
	o.TLSName = p.TLS.Listener
	return nil
}

func unguardedListener(p config.Peer, l config.Listener) error {
	return unguarded(fmt.Sprintf("this broker is configured to listen for peers on %s (%s)", l.Addr(), p.From))
}

// unguarded is the sentence that says what to set.
func unguarded(what string) error {
	inCompose := ""
	if mounts.HasEngineMarker() {
		inCompose = "; in a Compose file, give each broker the variable `KAFKA_SLUICE_PEER_SECRET_FILE: /run/secrets/peer` and " +
			"`secrets: [peer]`, add `secrets: {peer: {environment: PEER_SECRET}}` at the top level, and set PEER_SECRET in .env"
	}
	return fmt.Errorf("%s, but peer authentication is not configured: set sluice.peer.secret.file to a file with "+
		"the same secret, at least 16 bytes, on every broker; or enable mutual TLS with "+
		"listener.security.protocol.map=CONTROLLER:SSL, controller.listener.names=CONTROLLER, "+
		"ssl.keystore.location and ssl.truststore.location%s", what, inCompose)
}

func readSecret(file string) ([]byte, error) {
	if file == "" {
		return nil, nil
	}
	secret, err := os.ReadFile(file)
	if err != nil {
		return nil, fmt.Errorf("sluice.peer.secret.file: %w", err)
	}
	if secret = bytes.TrimSpace(secret); len(secret) < transport.MinSecret {
		return nil, fmt.Errorf("sluice.peer.secret.file: %s holds %d bytes, but a secret needs at least %d; "+
			"create one with: openssl rand -base64 32", file, len(secret), transport.MinSecret)
	}
	return secret, nil
}

func isFar(seed string) bool { return !config.Local(seed) }

// peerListener settles which addresses are listened on. Without a setting that is where the seeds are:
// the machine's own, or the clients'. Kafka's CONTROLLER://:9093 with all controllers on localhost can't be
// meant for other machines, so that it needs no secret.
func peerListener(p config.Peer, clients config.Listener, seeds []string, guarded bool) config.Listener {
	far := slices.ContainsFunc(seeds, isFar)
	switch l := p.Listener; {
	case p.From == "" && far:
		l.Host = clients.Host
		return l
	case p.From == "listeners" && l.Host == "" && len(seeds) > 0 && !far && !guarded:
		l.Host = "127.0.0.1"
		return l
	default:
		return l
	}
}

// peerAddress is where other brokers reach this one: as advertised, as Kafka's voters have it, or where it
// listens.
func peerAddress(p config.Peer, bound net.Addr, s *config.Static) string {
	if addr := configuredAddress(p, s); addr != "" {
		return addr
	}
	host, port, err := net.SplitHostPort(bound.String())
	if ip := net.ParseIP(host); err != nil || ip == nil || !ip.IsUnspecified() {
		return bound.String()
	}
	if name, err := os.Hostname(); err == nil {
		host = name
	}
	return net.JoinHostPort(host, port)
}

// configuredAddress returns the peer address that the settings name, or "".
func configuredAddress(p config.Peer, s *config.Static) string {
	if id, ok := s.NodeOf(); ok && p.Advertised == "" {
		for _, seed := range p.Seeds {
			if addr, mine := strings.CutPrefix(seed, strconv.Itoa(int(id))+"@"); mine {
				return addr
			}
		}
	}
	return p.Advertised
}

// foundedAs is the address by which the others found this broker when they made the cluster, where it is
// a seed still: it was reached there, which the machine's name does not promise.
func foundedAs(m quorum.Membership, seeds []string) string {
	for _, f := range m.Founders {
		if f.Node == m.Identity.NodeID && slices.Contains(seeds, f.Peer) {
			return f.Peer
		}
	}
	return ""
}

// admits tells whether a broker that has proved the secret, or a certificate, may speak as a member. The
// metadata know it, if they are up to date: only then is who is not in them a stranger.
func (c *cluster) admits(id kafkaproto.NodeID) bool {
	ctl, m := c.controller.Load(), c.member.Load()
	if ctl == nil || m == nil {
		return true
	}
	select {
	case <-ctl.Enrolled():
	default:
		return true
	}
	lead := ctl.Leadership()
	if !lead.Ready && (lead.Leader < 0 || !m.Up(lead.Leader)) {
		return true
	}
	return ctl.Image().Node(id) != nil
}

// ErrReplaced ends a process whose node id another one has taken over.
var ErrReplaced = errors.New("another process has replaced this broker, which stops so that it acknowledges no more records; " +
	"do not start it again while the other one runs")

// isCutOff reports whether this process was registered, and has lost the majority. It still serves its partitions of one
// replica. A successor that a single peer rejects has the majority.
func (c *cluster) isCutOff(m *member.Member) bool {
	ctl := c.controller.Load()
	if ctl == nil {
		return false
	}

	select {
	case <-ctl.Enrolled():
		return !m.Quorum()
	default:
		return false
	}
}

// isHung implements transport.Options.Hung. A successor may be registered, and thus unfenced, before it dials this node.
func (c *cluster) isHung(id kafkaproto.NodeID, claimant uint64) bool {
	ctl, m := c.controller.Load(), c.member.Load()
	if ctl == nil || m == nil {
		return false
	}

	node := ctl.Image().Node(id)
	return node != nil && (node.Incarnation == claimant || node.Fenced && m.Presence(id) == liveness.Mute)
}
