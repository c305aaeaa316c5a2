package node

import (
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestBrokersAgreeOnTheirHosts starts a cluster without advertised.listeners.
func TestBrokersAgreeOnTheirHosts(t *testing.T) {
	t.Parallel()
	advertised := regexp.MustCompile(`(?m)^advertised.listeners=.*$`)
	for name, host := range map[string]string{"named": "localhost", "unnamed": ""} {
		t.Run(name, func(t *testing.T) {
			isolated(t, func(t *testing.T) {
				files := kafkaFiles(t, "localhost", "controller.quorum.voters")
				for i, file := range files {
					files[i] = strings.ReplaceAll(advertised.ReplaceAllString(file, ""), "://:", "://"+host+":")
				}
				nodes, _ := fromFiles(t, files)
				replicate(t, nodes)

				for i := range nodes {
					cl := client(t, nodes[i:])
					resp, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), cl.SeedBrokers()[0])
					cl.Close()
					if err != nil {
						t.Fatal(err)
					}
					for _, b := range resp.Brokers {
						if b.Host != "localhost" {
							t.Errorf("broker %d names broker %d %s, want localhost", i+1, b.NodeID, b.Host)
						}
					}
				}
			})
		})
	}
}
