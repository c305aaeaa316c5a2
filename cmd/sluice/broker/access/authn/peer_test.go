package authn

import (
	"encoding/hex"
	"fmt"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/controller/config"
)

func TestPeerLogins(t *testing.T) {
	const (
		base = "node.id=1\ncontroller.quorum.voters=1@a:9093,2@b:9093\ncontroller.listener.names=CONTROLLER\n" +
			"listeners=CLIENT://:9092,CONTROLLER://:9093\ninter.broker.listener.name=CLIENT\nsasl.enabled.mechanisms=PLAIN\n" +
			"sasl.mechanism.inter.broker.protocol=PLAIN\nlistener.name.client.plain.sasl.jaas.config=" + PlainModule +
			" required username=inter password=i user_inter=i user_app=a user_admin=s user_empty=\"\";\n"
		secured = base + "listener.security.protocol.map=CLIENT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT\n"
		open    = base + "listener.security.protocol.map=CLIENT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT\n"
		plain   = secured + "sasl.mechanism.controller.protocol=PLAIN\nlistener.name.controller.plain.sasl.jaas.config=" +
			PlainModule + " required "
	)
	for _, c := range []struct{ name, file, want string }{
		{"controller listener", plain + "username=quorum password=q user_quorum=q user_app=a;", "[{quorum q true}]"},
		{"inter-broker listener", open, "[{inter i true}]"},
		{"super users", open + "super.users=User:admin;User:empty;Group:app", "[{inter i true} {admin s false}]"},
		{"own super user", open + "super.users=User:admin;User:inter", "[{inter i true} {admin s true}]"},
		{"broker role", plain + "username=one password=q;\nprocess.roles=broker\nnode.id=3\nlisteners=CLIENT://:9092\nsuper.users=User:admin",
			"[{one q true} {inter i true} {admin s false}]"},
		{"two passwords", plain + "username=quorum password=old user_quorum=new;", "[{quorum old true} {quorum new false}]"},
		{"SCRAM", secured + "sasl.mechanism.controller.protocol=SCRAM-SHA-512\nsuper.users=User:admin\n" +
			"sluice.bootstrap.scram=SCRAM-SHA-512=[name=admin,password=first]\n" +
			"listener.name.controller.scram-sha-512.sasl.jaas.config=" + ScramModule + " required username=quorum password=q;", "[{quorum q true}]"},
		{"no password", plain + `username=quorum password="" user_quorum=q;`, "has a username and password"},
	} {
		layer, err := config.ReadLayer("file", strings.NewReader(c.file))
		if err != nil {
			t.Fatal(err)
		}
		static, _, err := config.NewStatic(layer)
		if err != nil {
			t.Fatalf("%s: %v", c.name, err)
		}
		peer, _ := static.Peer()
		logins, err := PeerLogins(static, *peer.SASL)
		if got := fmt.Sprint(logins, err); !strings.Contains(got, c.want) {
			t.Errorf("%s: %s, want %s", c.name, got, c.want)
		}
		warnings, _ := Check(static)
		if text := fmt.Sprint(warnings); strings.Contains(text, "no mechanism") {
			t.Errorf("%s: %s", c.name, text)
		}
	}
}

// TestPeerSecretIsStable guards rolling upgrades: every release must derive the same secret.
func TestPeerSecretIsStable(t *testing.T) {
	secret, err := PeerLogin{user: "broker", password: "example"}.Secret()
	if got := hex.EncodeToString(secret); err != nil || got != "189da46facf5cf3c05b7d08266863fc6689affdce09bb24f854a7ef8a2954cf6" {
		t.Errorf("%s, %v", got, err)
	}
}
