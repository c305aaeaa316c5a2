package admin

import (
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
)

// brokerListeners is what a dedicated controller knows of the client listeners, which its own settings need not mention.
type brokerListeners struct {
	// secured is true if one has SASL or TLS. A registration does not say whether TLS requires a certificate.
	secured bool
	// loginsUseTLS is true if one has SASL, and all of those have TLS.
	loginsUseTLS bool
}

// brokerListeners returns the zero value on a broker, and before the metadata is loaded.
func (s *Server) brokerListeners() brokerListeners {
	src := s.source.Load()
	if !s.o.MonitoringOnly || src == nil {
		return brokerListeners{}
	}
	return listenersOf(src.Broker.Controller.Image().Nodes())
}

func listenersOf(nodes []*meta.Node) brokerListeners {
	var secured, encryptedLogin, clearLogin bool
	for _, n := range nodes {
		if !n.IsBroker() {
			continue
		}
		for _, e := range n.Endpoints {
			l := config.Listener{Protocol: e.Protocol}
			secured = secured || l.UsesSASL() || l.UsesTLS()
			encryptedLogin = encryptedLogin || (l.UsesSASL() && l.UsesTLS())
			clearLogin = clearLogin || (l.UsesSASL() && !l.UsesTLS())
		}
	}
	return brokerListeners{secured: secured, loginsUseTLS: encryptedLogin && !clearLogin}
}
