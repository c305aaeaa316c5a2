package node

import (
	"testing"

	"github.com/sluicelog/sluice/controller/config"
)

func TestMayShare(t *testing.T) {
	t.Parallel()
	static, _, err := config.NewStatic(config.Layer{Name: "test", Values: map[string]string{"node.id": "1"}})
	if err != nil {
		t.Fatal(err)
	}
	plain, secret := config.Listener{Protocol: "PLAINTEXT"}, config.Peer{SecretFile: "secret"}
	remote := config.Listener{Protocol: "PLAINTEXT", Host: "broker"}
	for name, c := range map[string]struct {
		peer     config.Peer
		listener config.Listener
		want     bool
	}{
		"all interfaces":          {config.Peer{Seeds: []string{"11@localhost:9093"}}, plain, true},
		"own voter entry":         {config.Peer{Seeds: []string{"1@localhost:9093"}}, plain, false},
		"advertised peer port":    {config.Peer{Advertised: "localhost:9093"}, plain, false},
		"no loopback":             {config.Peer{}, remote, false},
		"no loopback, secret":     {secret, remote, true},
		"TLS for clients only":    {config.Peer{}, config.Listener{Protocol: "SSL"}, false},
		"TLS for clients, secret": {secret, config.Listener{Protocol: "SSL"}, true},
	} {
		if got := mayShare(static, c.peer, c.listener); got != c.want {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}
