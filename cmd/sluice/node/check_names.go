package node

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/network"
)

// nameCheckTimeout bounds the lookups of one check, which only leads to a warning.
const nameCheckTimeout = 2 * time.Second

// resolver looks up names as net.Resolver does.
type resolver interface {
	LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error)
}

// resolverOf returns nil for a network without names.
func resolverOf(n network.Network) resolver {
	if n == nil {
		return net.DefaultResolver
	}
	names, _ := n.(resolver)
	return names
}

// loopbackNames warns of each name in a listener that binds loopback although a seed is on another machine. Debian's installer
// gives the machine's own name the address 127.0.1.1.
func loopbackNames(ctx context.Context, names resolver, static *config.Static, cfg *config.Broker) (warnings []config.Warning) {
	seeds := seedsOf(static, cfg)
	if names == nil || !slices.ContainsFunc(seeds, isFar) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, nameCheckTimeout)
	defer cancel()

	var hosts []string
	for _, l := range slices.Concat([]config.Listener{cfg.Peer.Listener}, cfg.Listeners) {
		name := strings.ToLower(l.Host)
		deliberate := name == "" || net.ParseIP(name) != nil || strings.Contains(name, "localhost")
		if !deliberate && !slices.Contains(hosts, name) {
			hosts = append(hosts, name)
		}
	}

	for _, name := range hosts {
		ip := boundBy(ctx, names, name)
		if !ip.IsLoopback() {
			continue
		}
		remote := slices.IndexFunc(seeds, func(seed string) bool {
			host, _, _ := net.SplitHostPort(seed) // An invalid seed does not resolve.
			return isFar(seed) && host != name && !boundBy(ctx, names, host).IsLoopback()
		})
		if remote >= 0 {
			warnings = append(warnings, config.Warning{Text: fmt.Sprintf("the name %s resolves to the loopback address %s on this "+
				"machine, so other machines, such as that of seed %s, cannot reach a listener with that name: give the name this "+
				"machine's network address in /etc/hosts, or listen on that address", name, ip, seeds[remote])})
		}
	}
	return warnings
}

// boundBy returns the address that net.Listen chooses for a host: the first of IPv4, or else the first. It is zero if the
// lookup fails.
func boundBy(ctx context.Context, names resolver, host string) netip.Addr {
	ips, err := names.LookupNetIP(ctx, "ip", host)
	if err != nil || len(ips) == 0 {
		return netip.Addr{}
	}
	v4 := slices.IndexFunc(ips, func(ip netip.Addr) bool { return ip.Unmap().Is4() })
	return ips[max(v4, 0)].Unmap()
}

// warnOfLoopbackNames logs the warnings of loopbackNames, and returns the first or "".
func (n *Node) warnOfLoopbackNames(ctx context.Context) string {
	warnings := loopbackNames(ctx, resolverOf(n.o.Machine.Network), n.o.Static, n.config.Broker())
	for _, w := range warnings {
		n.o.Logger.Warn(w.Text)
	}
	if len(warnings) == 0 {
		return ""
	}
	return warnings[0].Text
}

// isLocalAddress reports whether an address leads to this machine. Its interfaces list only one of the loopback addresses.
func isLocalAddress(ip netip.Addr) bool {
	if ip.IsLoopback() || ip.Unmap().IsUnspecified() {
		return true
	}

	own, _ := net.InterfaceAddrs() // Without the list, no address is known to be local.
	return slices.ContainsFunc(own, func(a net.Addr) bool {
		subnet, ok := a.(*net.IPNet)
		return ok && subnet.IP.Equal(ip.AsSlice())
	})
}
