package cli

import (
	"io"
	"log/slog"
	"maps"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/node"
	"github.com/sluicelog/sluice/controller/config"
)

// screen is the first thing that a broker says: what it is and how it is reached.
type screen struct {
	version    string
	took       time.Duration
	cluster    string
	nodeID     int32
	listeners  []listenerRow
	http       []string // links
	registry   []string // URLs
	dir        string
	durability string
	security   string
	log        *slog.Logger
}

// listenerRow is one listener: where it is bound, and what clients are told.
type listenerRow struct {
	Name       string `json:"name"`
	Protocol   string `json:"protocol"`
	Bound      string `json:"bound"`
	Advertised string `json:"advertised"` // host:port, or auto
	// local is where clients on this machine connect.
	local string
}

// auto is what clients are told when advertised.listeners is not set: for each connection the
// address that it came by.
const auto = "auto"

func newScreen(n *node.Node, static *config.Static, b broker, took time.Duration) *screen {
	cfg := config.NewResolver(n.StartSettings()).Broker()
	s := &screen{
		version: version(), took: took, cluster: n.ClusterID(), nodeID: int32(n.Broker().NodeID),
		dir: b.dir, durability: static.Get("sluice.durability"), log: b.log, registry: n.RegistryURLs(),
	}
	if abs, err := filepath.Abs(b.dir); err == nil {
		s.dir = abs
	}
	advertised := make(map[string]string)
	for _, l := range cfg.Advertised {
		if l.Host != "" {
			advertised[l.Name] = net.JoinHostPort(l.Host, strconv.Itoa(int(l.Port)))
		}
	}
	addrs := n.Addrs()
	if l, ok := static.ControllerListener(); ok && static.IsDedicatedController() {
		cfg.Listeners, advertised[l.Name] = []config.Listener{l}, cfg.Peer.Advertised
		if cfg.Peer.TLS != nil && l.UsesTLS() {
			cfg.TLS[l.Name] = config.NewResolver(static).Layers().TLS(l.Name)
		}
	}
	for _, l := range cfg.Listeners {
		row := listenerRow{Name: l.Name, Protocol: l.Protocol, Advertised: auto}
		if a := advertised[l.Name]; a != "" {
			row.Advertised = a
		}
		if a := addrs[l.Name]; a != nil {
			row.Bound, row.local = a.String(), localAddress(a)
		}
		s.listeners = append(s.listeners, row)
	}
	for i, a := range n.HTTPAddrs() {
		scheme := "http://"
		if strings.HasPrefix(static.HTTP().Listeners[i], "https://") {
			scheme = "https://"
		}
		s.http = append(s.http, scheme+localAddress(a)+"/")
	}
	s.security = securityOf(cfg, n.Broker().Authorizer != nil)
	if slices.Contains(strings.Split(static.Get("super.users"), ";"), "User:ANONYMOUS") && strings.Contains(s.security, "no authentication") {
		s.security = strings.Replace(s.security, aclsApply, "anonymous clients are super users", 1)
	}
	return s
}

const aclsApply = "ACLs control access"

// localAddress is how a program on this machine reaches a bound address.
func localAddress(a net.Addr) string {
	t, ok := a.(*net.TCPAddr)
	if !ok {
		return a.String()
	}
	host := t.IP.String()
	if t.IP.IsUnspecified() {
		host = "localhost"
	}
	return net.JoinHostPort(host, strconv.Itoa(t.Port))
}

// securityOf summarizes authentication and authorization for the start-up message.
func securityOf(cfg *config.Broker, acls bool) string {
	protocols := make(map[string]bool)
	var open []string
	for _, l := range cfg.Listeners {
		protocol := l.Protocol
		if cfg.TLS[l.Name].ClientAuth == "required" {
			protocol += " with client certificates"
		} else if !l.UsesSASL() {
			open = append(open, l.Name)
		}
		protocols[protocol] = true
	}
	text, access := strings.Join(slices.Sorted(maps.Keys(protocols)), " and "), "every client has full access"
	switch len(open) {
	case len(cfg.Listeners):
		text += ", no authentication: "
	case 0:
		text, access = text+"; ", "every authenticated client has full access"
	default:
		text += ", no authentication on " + strings.Join(open, ", ") + ": "
	}
	if acls {
		access = aclsApply
	}
	return text + access
}

// bootstrap is the address to give to clients on this machine.
func (s *screen) bootstrap() string {
	if len(s.listeners) == 0 {
		return ""
	}
	return s.listeners[0].local
}

// text is the screen for people.
func (s *screen) text(w io.Writer) {
	writeTo(w, "sluice %s ready in %d ms\n", s.version, s.took.Milliseconds())
	writeTo(w, "  cluster   %s, node %d\n", s.cluster, s.nodeID)
	for _, l := range s.listeners {
		told := l.Advertised
		if told == auto {
			told = "auto (advertises the address that each client connected to)"
		}
		writeTo(w, "  kafka     %s %s -> %s\n", l.Name, l.Bound, told)
	}
	for _, h := range s.http {
		writeTo(w, "  http      %s\n", h)
	}
	for _, url := range s.registry {
		writeTo(w, "  schemas   %s\n", url)
	}
	writeTo(w, "  data      %s (%s)\n", s.dir, durabilityText(s.durability))
	writeTo(w, "  security  %s\n", s.security)
}

func durabilityText(d string) string {
	if d == "relaxed" {
		return "relaxed: writes are acknowledged before fsync"
	}
	return "strict: acks=all writes are acknowledged after fsync"
}

// firstScreen is serve's: text for somebody who looks, one line of the log for others.
func (e *env) firstScreen(s *screen) error {
	if isTerminal(e.stderr) {
		if !e.quiet {
			s.text(e.stderr)
		}
		return nil
	}
	s.log.Info("ready", "version", s.version, "took_ms", s.took.Milliseconds(), "cluster_id", s.cluster,
		"node", s.nodeID, "listeners", s.listeners, "http", s.http, "schema_registry", s.registry, "data", s.dir,
		"durability", s.durability, "security", s.security)
	return nil
}
