package api

import (
	"net"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/internal/registry/changelog"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/server"
)

// registryFindingsKey is not a setting. It is described only to a client that names it.
const registryFindingsKey = "sluice.schema.registry.findings"

// withRegistry completes a broker's settings with the URL of its schema registry, unless the operator has set one, and
// with the registry's problems.
func (b *Broker) withRegistry(entries []config.Entry, asked []string, c *server.Conn) []config.Entry {
	at := slices.IndexFunc(entries, func(e config.Entry) bool { return e.Name == config.RegistryURLKey })
	if at < 0 {
		return entries
	}
	if b.Config.Static().Get(config.RegistryURLKey) == "" && len(b.RegistryURLs) > 0 && c != nil {
		u := b.RegistryURLs[0]
		if u.Hostname() == "" {
			host, _ := b.Advertise(c)
			u.Host = net.JoinHostPort(host, u.Port())
		}
		entries[at].Value = new(u.String())
	}
	if slices.Contains(asked, registryFindingsKey) {
		findings := strings.Join(changelog.Findings(b.Controller.Image(), b.Config), "\n")
		entries = append(entries, config.Entry{Name: registryFindingsKey, Value: &findings, ReadOnly: true, Source: entries[at].Source, Type: entries[at].Type})
	}
	return entries
}
