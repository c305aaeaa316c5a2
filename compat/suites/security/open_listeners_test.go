package security

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/testcert"
)

type openListener struct {
	Name                 string
	Anonymous, Cleartext bool
	Brokers              []int
}

type openReport struct {
	Open []openListener `json:"open_listeners"`
}

func TestHealthNamesOpenListeners(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ca := testcert.NewCA(t)
		file := "listener.security.protocol.map=CLIENT:SSL,CONTROLLER:SSL\nlistener.name.client.ssl.client.auth=required\n" + peerSecretSetting(t) +
			"ssl.keystore.location=" + ca.Issue(t, "broker").File + "\nssl.truststore.location=" + ca.File
		nodes := tlsNodes(t, 3, file, file, file)
		tlsStart(t, nodes)
		admin := ca.Issue(t, "admin")
		settings := "security.protocol=SSL\nssl.truststore.location=" + ca.File + "\nssl.keystore.location=" + admin.File
		s := site.Of(t, nodes[0].Broker).With("--command-config", tlsFile(t, settings))
		s.Await("^healthy", "cluster health")
		awaitOpen := func(want ...string) {
			t.Helper()
			s.Eventually(func() error {
				var got []string
				for _, l := range site.JSON[openReport](s, "cluster health").Open {
					got = append(got, fmt.Sprint(l))
				}
				if !slices.Equal(got, want) {
					return fmt.Errorf("the open listeners are %q, want %q", got, want)
				}
				return nil
			})
		}
		awaitOpen()

		first := brokerSettings{t, kadm.NewClient(nodes[0].client(t, ca.Client(admin)))}
		base, plain := first.listeners(), cluster.FreeAddress(t)
		first.alter("", "listener.security.protocol.map=CLIENT:SSL,CONTROLLER:SSL,OLD:PLAINTEXT,PUBLIC:SSL",
			base+",OLD://"+plain+",PUBLIC://"+cluster.FreeAddress(t))
		awaitOpen("{OLD true true [1]}", "{PUBLIC true false [1]}")
		s.Expect(0, `listener OLD .* needs no login, no TLS; latest clients: none in the last`, "cluster health")

		awaitServed(t, plain, true, kgo.ClientID("legacy"))
		out := s.Expect(0, `listener OLD .*latest clients: legacy@127.0.0.1 \(\d+ s ago\)\n`, "cluster health")
		if strings.Count(out, "legacy") != 1 {
			t.Errorf("another listener has the client too:\n%s", out)
		}

		first.alter("", "listener.name.public.ssl.client.auth=required")
		awaitOpen("{OLD true true [1]}")
		first.alter("", base)
		awaitOpen()
	})
}
