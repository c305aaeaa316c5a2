package api

import (
	"net"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/server"
)

// reportRegistry fills in the registry's URL among a broker's settings, unless the operator has set one.
func (b *Broker) reportRegistry(entries []config.Entry, c *server.Conn) {
	for i, e := range entries {
		if e.Name != config.RegistryURLKey || e.Value != nil && *e.Value != "" || len(b.RegistryURLs) == 0 || c == nil {
			continue
		}
		u := b.RegistryURLs[0]
		if u.Hostname() == "" {
			host, _ := b.Advertise(c)
			u.Host = net.JoinHostPort(host, u.Port())
		}
		entries[i].Value = new(u.String())
	}
}
