package api

import (
	"net"
	"net/url"
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/server"
)

// registryURL returns the advertised URL of the schema registry, or that of its first listener as a client reaches it.
// A client with TLS gets an HTTPS listener, because another may take no login, unless that is bound to a different address.
func (b *Broker) registryURL(c *server.Conn) string {
	if set := b.Config.Static().Get(config.RegistryURLKey); set != "" || len(b.RegistryURLs) == 0 || c == nil {
		return set
	}
	u := b.RegistryURLs[0]
	secured := slices.IndexFunc(b.RegistryURLs, func(other url.URL) bool {
		return other.Scheme == "https" && (other.Hostname() == "" || other.Hostname() == u.Hostname())
	})
	if secured > 0 && c.TLS() != nil {
		u = b.RegistryURLs[secured]
	}
	if u.Hostname() == "" {
		host, _ := b.Advertise(c)
		u.Host = net.JoinHostPort(host, u.Port())
	}
	return u.String()
}

func (b *Broker) registryText(r *Request, _ calls.Empty) calls.Text {
	return calls.Text(b.registryURL(r.Conn))
}

// withRegistry completes a broker's settings with the URL of its schema registry, unless the operator has set one.
func (b *Broker) withRegistry(entries []config.Entry, c *server.Conn) []config.Entry {
	at := slices.IndexFunc(entries, func(e config.Entry) bool { return e.Name == config.RegistryURLKey })
	if at < 0 {
		return entries
	}
	if url := b.registryURL(c); url != "" {
		entries[at].Value = &url
	}
	return entries
}
