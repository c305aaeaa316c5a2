package security

import (
	"crypto/tls"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/kafkaproto/testcert"
)

func TestConsoleClientCertificates(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ca := testcert.NewCA(t)
		nodes := tlsNodes(t, 1, mutualTLS(ca, ca.Issue(t, "broker")))
		tlsStart(t, nodes)
		with := func(client *tls.Config) *httpCaller { return &httpCaller{t: t, base: nodes[0].https, tls: client} }
		with(ca.Client(ca.Issue(t, "admin"))).await("/clients", 200, "User:admin")
		with(ca.Client(ca.Issue(t, "alice"))).expect("/clients", 403, "lacks the Describe permission")
		with(ca.Client()).expect("/topics", 403, "requires a client certificate")
	})
}
