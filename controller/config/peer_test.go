package config

import (
	"strings"
	"testing"
)

// TestPeer reads what brokers of one cluster speak out of Kafka's files, and never weaker than those ask for.
func TestPeer(t *testing.T) {
	const several = "controller.quorum.voters=1@a:9093,2@b:9093\n"
	const controller = several + "controller.listener.names=CONTROLLER\nlisteners=PLAINTEXT://:9092,CONTROLLER://:9093\n"
	const tls = "ssl.keystore.location=/k.pem\nssl.truststore.location=/t.pem\n"
	for _, c := range []struct {
		name, file string
		want       string // the listener with its protocol, tls and who is to be reached; or the error
		warns      string
	}{
		{"alone", "node.id=1\ncontroller.quorum.voters=1@a:9093", "PLAINTEXT PLAINTEXT 127.0.0.1:9093 []", ""},
		{"alone, bootstrap", "controller.quorum.bootstrap.servers=a:9093", "PLAINTEXT PLAINTEXT 127.0.0.1:9093 []", ""},
		{"another's", "process.roles=broker\ncontroller.quorum.bootstrap.servers=a:9093", "PLAINTEXT PLAINTEXT 127.0.0.1:9093 [a:9093]", ""},
		{"another voter", "node.id=2\ncontroller.quorum.voters=1@a:9093", "PLAINTEXT PLAINTEXT 127.0.0.1:9093 [1@a:9093]", ""},
		{"own keys win", controller + "sluice.seeds=x:1\nsluice.peer.listener=y:2", "CONTROLLER PLAINTEXT y:2 [x:1]", ""},
		{"no map", controller, "CONTROLLER PLAINTEXT :9093 [1@a:9093 2@b:9093]", ""},
		{"a map without it", controller + "listener.security.protocol.map=PLAINTEXT:PLAINTEXT",
			"no security protocol defined for listener CONTROLLER", ""},
		{"TLS", controller + tls + "listener.security.protocol.map=CONTROLLER:SSL,PLAINTEXT:PLAINTEXT",
			"CONTROLLER SSL :9093 [1@a:9093 2@b:9093] tls CONTROLLER", ""},
		{"TLS without files", controller + "listener.security.protocol.map=CONTROLLER:SSL,PLAINTEXT:PLAINTEXT",
			"listener CONTROLLER uses TLS but has no certificate", ""},
		{"TLS by a name", "sluice.seeds=x:1\nsluice.peer.listener=SSL://y:2\n" + tls, "SSL SSL y:2 [x:1] tls SSL", ""},
		{"replication over TLS", controller + tls + "inter.broker.listener.name=SAFE\n" +
			"listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SAFE:SSL",
			"CONTROLLER SSL :9093 [1@a:9093 2@b:9093] tls SAFE", "SAFE serves only clients"},
		{"the same by protocol", controller + tls + "security.inter.broker.protocol=SSL",
			"CONTROLLER SSL :9093 [1@a:9093 2@b:9093] tls SSL", ""},
		{"a file for ZooKeeper", tls + "sluice.seeds=x:1\nlisteners=SSL://:9092\nsecurity.inter.broker.protocol=SSL",
			"PLAINTEXT SSL 127.0.0.1:9093 [x:1] tls SSL", "sluice.peer.listener (0.0.0.0:9093, protocol SSL)"},
		{"the same with names", "sluice.seeds=x:1\nlisteners=IN://:9092\nlistener.security.protocol.map=IN:PLAINTEXT",
			"set sluice.peer.listener", ""},
		{"SASL", controller + "listener.security.protocol.map=CONTROLLER:SASL_PLAINTEXT,PLAINTEXT:PLAINTEXT",
			"set sluice.peer.secret.file", ""},
		{"SASL, secret", controller + "sluice.peer.secret.file=/s\n" +
			"listener.security.protocol.map=CONTROLLER:SASL_PLAINTEXT,PLAINTEXT:PLAINTEXT",
			"CONTROLLER SASL_PLAINTEXT :9093 [1@a:9093 2@b:9093]", "SASL is not used between brokers"},
		{"authorizer", controller + "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
			"set sluice.peer.secret.file", ""},
		{"SASL_SSL", controller + tls + "listener.security.protocol.map=CONTROLLER:SASL_SSL,PLAINTEXT:PLAINTEXT",
			"set sluice.peer.secret.file", ""},
		{"SASL_SSL, secret, no truststore", controller + "sluice.peer.secret.file=/s\nssl.keystore.location=/k.pem\n" +
			"listener.security.protocol.map=CONTROLLER:SASL_SSL,PLAINTEXT:PLAINTEXT",
			"CONTROLLER SASL_SSL :9093 [1@a:9093 2@b:9093] tls CONTROLLER", ""},
		{"one copy", controller + "offsets.topic.replication.factor=1", "CONTROLLER PLAINTEXT :9093 [1@a:9093 2@b:9093]",
			"offsets.topic.replication.factor=1: each partition is unavailable while its only broker is down"},
	} {
		t.Run(c.name, func(t *testing.T) {
			values, err := ParseProperties(strings.NewReader(c.file))
			if err != nil {
				t.Fatal(err)
			}
			s, warnings, err := NewStatic(Layer{Name: "file", Values: values})
			if err != nil {
				if !strings.Contains(err.Error(), c.want) {
					t.Errorf("%v\nwant ... %s ...", err, c.want)
				}
				return
			}
			p, err := s.Peer()
			if err != nil {
				t.Fatal(err)
			}
			got := p.Listener.Name + " " + p.Listener.Protocol + " " + p.Listener.Addr() + " [" + strings.Join(p.Seeds, " ") + "]"
			if p.TLS != nil {
				got += " tls " + p.TLS.Listener
			}
			if got != c.want {
				t.Errorf("%s\nwant %s", got, c.want)
			}
			said := ""
			for _, w := range warnings {
				said += w.Text + "\n"
			}
			if !strings.Contains(said, c.warns) {
				t.Errorf("said:\n%swant ... %s ...", said, c.warns)
			}
		})
	}
}

func TestVerifiedPeersCauseNoWarning(t *testing.T) {
	_, warnings, err := NewStatic(Layer{Name: "file", Values: map[string]string{
		"sluice.seeds": "a:9093,b:9093", "sluice.peer.listener": ":9093", "sluice.peer.secret.file": "/s",
		"listeners": "SASL_SSL://:9092", "inter.broker.listener.name": "SASL_SSL", "ssl.keystore.location": "/k.pem",
	}})
	if err != nil {
		t.Fatal(err)
	}

	for _, w := range warnings {
		if w.Key == "controller.listener.names" || w.Key == "inter.broker.listener.name" {
			t.Error(w.Text)
		}
	}
}
