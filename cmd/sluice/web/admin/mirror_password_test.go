package admin

import (
	"testing"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
)

func TestReplicatesInClearText(t *testing.T) {
	here, there := &meta.Node{Peer: "127.0.0.1:9093"}, &meta.Node{Peer: "192.0.2.7:9093"}
	for name, c := range map[string]struct {
		nodes             []*meta.Node
		listeners, secret string
		want              bool
	}{
		"a single node":        {nodes: []*meta.Node{there}, listeners: "PLAINTEXT://:9092"},
		"one machine":          {nodes: []*meta.Node{here, here}, listeners: "PLAINTEXT://:9092"},
		"two machines":         {nodes: []*meta.Node{here, there}, listeners: "PLAINTEXT://:9092", secret: "/secret", want: true},
		"TLS with a secret":    {nodes: []*meta.Node{here, there}, listeners: "PLAINTEXT://:9092,SSL://:9094", secret: "/secret"},
		"TLS without a secret": {nodes: []*meta.Node{here, there}, listeners: "PLAINTEXT://:9092,SSL://:9094", want: true},
	} {
		static, _, err := config.NewStatic(config.Layer{Name: "file", Values: map[string]string{
			"listeners": c.listeners, "ssl.keystore.location": "/broker.pem", "sluice.peer.secret.file": c.secret,
			"sluice.seeds": here.Peer + "," + there.Peer,
		}})
		if err != nil {
			t.Fatal(err)
		}
		if got := replicatesInClearText(config.NewResolver(static), c.nodes); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
