package node

import (
	"bytes"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/replica/transport"
)

const previousPeerKey = "sluice.peer.previous.file"

// peerAlternates returns the other security configurations that this node shares with peers while the cluster changes
// its own. Only the operator's previous settings can be weaker than current.
func (n *Node) peerAlternates(current transport.Options, c *cluster) (all []transport.Options, err error) {
	if file := n.o.Static.Get(previousPeerKey); file != "" {
		previous, err := n.previousSecurity(file, c)
		if err != nil {
			return nil, fmt.Errorf("%s: %s: %w", previousPeerKey, file, err)
		}
		all = append(all, previous)
		n.o.Logger.Warn("peers may still connect with the previous security settings; once every node has the new ones, remove "+
			previousPeerKey+" with another rolling restart", "tls", previous.TLS != nil, "secret_or_password", len(previous.Secret) > 0)
	}
	if current.TLS != nil {
		return all, nil
	}
	// In Kafka's procedure every broker has a TLS listener before the first makes it the inter-broker listener. That
	// broker accepts only TLS, so the others add TLS to the credentials that they already require.
	for _, listener := range n.tlsListeners() {
		static := n.o.Static.With(previousPeerKey, map[string]string{"inter.broker.listener.name": listener})
		next, err := n.securityWith(static, n.config, slog.New(slog.DiscardHandler), c)
		if err == nil && next.TLS != nil && bytes.Equal(next.Secret, current.Secret) {
			next.OtherSecrets, next.FallbackSecrets, next.LoopbackOnly = current.OtherSecrets, current.FallbackSecrets, len(next.Secret) == 0
			all = append(all, next)
		}
	}
	return all, nil
}

// tlsListeners returns the listeners with TLS that can become the inter-broker listener. A dedicated controller knows
// them only from the protocol map.
func (n *Node) tlsListeners() (names []string) {
	for entry := range strings.SplitSeq(strings.ToUpper(n.o.Static.Get("listener.security.protocol.map")), ",") {
		name, protocol, _ := strings.Cut(entry, ":")
		open := slices.ContainsFunc(n.config.Broker().Listeners, func(l config.Listener) bool { return l.Name == name })
		if strings.HasSuffix(protocol, "SSL") && (open || n.o.Static.IsDedicatedController()) {
			names = append(names, name)
		}
	}
	return names
}

// previousSecurity applies the settings of a file on top of this node's. An empty value stands for a setting that was not set.
func (n *Node) previousSecurity(file string, c *cluster) (none transport.Options, err error) {
	f, err := os.Open(file)
	if err != nil {
		return none, err
	}
	defer f.Close()
	values, err := config.ParseProperties(f)
	if err != nil {
		return none, err
	}
	if len(values) == 0 {
		return none, fmt.Errorf("the file is empty: write the previous value of each changed setting, or remove %s", previousPeerKey)
	}
	names := slices.Sorted(maps.Keys(values))
	for _, name := range n.o.Static.Names() {
		if _, own := values[name]; !own && strings.HasPrefix(name, "config.providers") {
			values[name], _, _ = n.o.Static.Lookup(name)
		}
	}
	if values, err = config.ResolveProviders(values); err != nil {
		return none, err
	}
	for _, name := range names {
		key, known := config.BrokerKey(name)
		if !known && !strings.HasPrefix(name, "config.providers") {
			return none, fmt.Errorf("unknown key %.60q: correct or remove it", name)
		}
		if known && values[name] != "" {
			if values[name], err = key.Parse(values[name]); err != nil {
				return none, err
			}
		}
	}
	static := n.o.Static.With(file, values)
	return n.securityWith(static, config.NewResolver(static), n.o.Logger, c)
}

// securityWith returns the peer security that this node would have with other settings. Its key material follows keys.
func (n *Node) securityWith(static *config.Static, keys *config.Resolver, log *slog.Logger, c *cluster) (o transport.Options, err error) {
	p, err := static.Peer()
	if err != nil {
		return o, err
	}
	other := &Node{o: Options{Static: static, Logger: log}, audit: n.audit, keys: n.keys.unlisted(keys, log)}
	err = other.securePeers(&o, &p, c)
	return o, err
}
