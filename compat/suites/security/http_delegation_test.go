package security

import (
	"fmt"
	"regexp"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/testcert"
)

// TestHTTPActsAsCallerOnEveryBroker uses broker settings, which only the broker itself can describe.
func TestHTTPActsAsCallerOnEveryBroker(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ca := testcert.NewCA(t)
		file := saslEverywhere + peerSecretSetting(t) + "ssl.keystore.location=" + ca.Issue(t, "broker").File + "\nssl.truststore.location=" + ca.File
		nodes := tlsNodes(t, 3, file, file, file)
		tlsStart(t, nodes)
		kafka := nodes[0].client(t, ca.Client(), plainAdmin)
		createOrders(t, kafka)
		anonymous := httpCaller{t: t, base: nodes[0].https, tls: ca.Client()}
		alice := anonymous.basic("alice:alice-pass")
		audited := func(pattern string, on ...tlsNode) {
			t.Helper()
			event := regexp.MustCompile(`"principal":"User:alice","address":"127.0.0.1","listener":"HTTP".*` + pattern)
			site.Poll(t, event.String(), func() bool {
				return slices.ContainsFunc(on, func(n tlsNode) bool { return event.MatchString(n.Output()) })
			})
		}
		onEveryBroker := func(status int, text string) {
			t.Helper()
			for i := range nodes {
				alice.await(fmt.Sprintf("/api/v1/cluster/brokers/%d/config", i+1), status, text)
			}
		}

		anonymous.await("/api/v1/topics", 401, "")
		anonymous.basic("admin:admin-pass").await("/api/v1/topics", 200, "orders")
		alice.expect("/api/v1/topics", 200, "[]")
		for _, request := range []string{
			"topics/orders", "topics/missing", `topics {"name":"hers"}`, `topics/orders/trim {"to":"end"}`, "groups/g", "cluster/log-dirs",
		} {
			alice.expect("/api/v1/"+request, 403, "AUTHORIZATION_FAILED")
		}
		onEveryBroker(403, "CLUSTER_AUTHORIZATION_FAILED")
		for _, n := range nodes {
			audited(`"request":"DescribeConfigs"`, n)
		}
		grantLiteral(t, kafka, kadm.NewACLs().Allow("User:alice").Clusters().Operations(kadm.OpDescribeConfigs, kadm.OpCreate))
		onEveryBroker(200, "node.id")
		alice.expect(`/api/v1/topics {"name":"second"}`, 201, "second")
		audited(`"request":"CreateTopics".*second`, nodes...)

		_, err := kadm.NewClient(kafka).CreateACLs(t.Context(),
			kadm.NewACLs().Deny("User:alice").DenyHosts("127.0.0.1").Clusters().Operations(kadm.OpAll).ResourcePatternType(kadm.ACLPatternLiteral))
		noError(t, err)
		onEveryBroker(403, "CLUSTER_AUTHORIZATION_FAILED")
	})
}
