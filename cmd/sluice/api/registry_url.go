package api

import (
	"net"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/internal/ext"
	"github.com/sluicelog/sluice/cmd/sluice/internal/features/registry/changelog"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/server"
)

// registryFindingsKey is not a setting. It is described only to a client that names it.
const registryFindingsKey = "sluice.schema.registry.findings"

// registryURL returns the advertised URL of the schema registry, or that of its first listener as a client reaches it.
func (b *Broker) registryURL(c *server.Conn) string {
	if set := b.Config.Static().Get(config.RegistryURLKey); set != "" || len(b.RegistryURLs) == 0 || c == nil {
		return set
	}
	u := b.RegistryURLs[0]
	if u.Hostname() == "" {
		host, _ := b.Advertise(c)
		u.Host = net.JoinHostPort(host, u.Port())
	}
	return u.String()
}

// tagRegistry adds the registry's URL to a DescribeCluster response, if the request asks for it.
func (b *Broker) tagRegistry(request, response *kmsg.Tags, c *server.Conn) {
	if ext.RegistryURL.Has(request) && b.registryURL(c) != "" {
		ext.RegistryURL.Put(response, ext.Text(b.registryURL(c)))
	}
}

// withRegistry completes a broker's settings with the URL of its schema registry, unless the operator has set one, and
// with the registry's problems.
func (b *Broker) withRegistry(entries []config.Entry, asked []string, c *server.Conn) []config.Entry {
	at := slices.IndexFunc(entries, func(e config.Entry) bool { return e.Name == config.RegistryURLKey })
	if at < 0 {
		return entries
	}
	if url := b.registryURL(c); url != "" {
		entries[at].Value = &url
	}
	if slices.Contains(asked, registryFindingsKey) {
		findings := strings.Join(changelog.Findings(b.Controller.Image(), b.Config, b.Schemas), "\n")
		if b.Fields != nil {
			findings = strings.TrimSpace(findings + "\n" + b.Fields.Note())
		}
		entries = append(entries, config.Entry{Name: registryFindingsKey, Value: &findings, ReadOnly: true, Source: entries[at].Source, Type: entries[at].Type})
	}
	return entries
}
