package node

import (
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/internal/authn"
	"github.com/sluicelog/sluice/kafkaproto/server"
)

// applySettings passes the dynamic broker settings to the listeners. It first runs before they open.
func (n *Node) applySettings() {
	n.applyConnLimits()
	if err := n.authn.Reload(n.config.Layers().BrokerOverrides()); err != nil {
		n.o.Logger.Error("failed to apply the dynamic SASL settings; the previous settings stay in force until they are corrected",
			"error", err)
	}
}

// validateSecurity checks proposed dynamic TLS and SASL settings. set names the keys that the request sets.
func (n *Node) validateSecurity(dynamic map[string]string, set []string) error {
	if _, err := authn.Check(n.o.Static.With("dynamic", dynamic)); err != nil {
		return err
	}
	return n.keys.validate(dynamic, slices.DeleteFunc(set, authn.IsDynamic))
}

func (n *Node) applyListenerLimits(s *server.Server) {
	const rateKey = "max.connection.creation.rate"
	layers := n.config.Layers()
	s.SetAcceptRate(int(layers.BrokerNumber(rateKey)))
	for _, l := range n.config.Broker().Listeners {
		s.SetListenerLimits(l.Name, layers.ListenerLimit(l.Name, "max.connections"), layers.ListenerLimit(l.Name, rateKey))
	}
}
