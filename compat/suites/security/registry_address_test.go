package security

import (
	"regexp"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/testcert"
)

// An HTTPS listener on another host, such as loopback, may be out of the client's reach.
func TestClientWithTLSGetsTheHTTPSRegistryOfTheSameHost(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ca := testcert.NewCA(t)
		open, secured := cluster.FreeAddress(t), "https://"+cluster.FreeAddress(t)
		elsewhere := "https://" + strings.Replace(cluster.FreeAddress(t), "127.0.0.1", "localhost", 1)
		s := site.New(t, 1, cluster.Options{Overrides: []string{
			"ssl.keystore.location=" + ca.Issue(t, "broker").File,
			"sluice.schema.registry.listeners=" + open + "," + elsewhere + "," + secured,
		}})
		withTLS := s.With("--tls-ca=" + ca.File)
		withTLS.Bootstrap = cluster.FreeAddress(t)
		s.Brokers[0].Override("listeners=PLAINTEXT://" + s.Brokers[0].Address() + ",SSL://" + withTLS.Bootstrap)
		s.Start()

		for client, want := range map[*site.Site]string{s: "http://" + open, withTLS: secured} {
			client.Await("sluice.schema.registry.advertised.url +"+regexp.QuoteMeta(want), "config get broker 1 --all")
			client.Sluice("schema list")
		}
	})
}
