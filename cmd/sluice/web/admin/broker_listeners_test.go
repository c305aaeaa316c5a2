package admin

import (
	"strings"
	"testing"

	"github.com/sluicelog/sluice/controller/meta"
)

func TestListenersOfBrokers(t *testing.T) {
	for protocols, want := range map[string]brokerListeners{
		"":                        {},
		"PLAINTEXT":               {},
		"SSL":                     {secured: true},
		"SASL_PLAINTEXT":          {secured: true},
		"SASL_SSL SASL_PLAINTEXT": {secured: true},
		"SASL_SSL PLAINTEXT":      {secured: true, loginsUseTLS: true},
	} {
		nodes := []*meta.Node{{Role: meta.RoleController, Endpoints: []meta.Endpoint{{Protocol: "SASL_PLAINTEXT"}}}}
		for protocol := range strings.FieldsSeq(protocols) {
			nodes = append(nodes, &meta.Node{Endpoints: []meta.Endpoint{{Protocol: protocol}}})
		}
		if got := listenersOf(nodes); got != want {
			t.Errorf("%q: got %+v", protocols, got)
		}
	}
}
