package config

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto/feature"
)

func staticOfLines(t *testing.T, lines string) (*Static, []Warning, error) {
	t.Helper()
	values, err := ParseProperties(strings.NewReader(strings.ReplaceAll(lines, " ", "\n")))
	if err != nil {
		t.Fatal(err)
	}
	return NewStatic(Layer{Name: "file", Values: values})
}

func TestSeedThatMissesThePeerListener(t *testing.T) {
	const (
		voters    = "node.id=1 controller.quorum.voters=1@a:9093,2@b:9093 "
		both      = "listeners=CONTROLLER://:9093,PLAINTEXT://:9092 "
		protocols = "listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT "
	)
	for lines, want := range map[string]string{
		voters + both:                          "if it is the controller listener, to controller.listener.names",
		voters + both + protocols:              "1@a:9093 is this node's client listener CONTROLLER, but the node listens for peers on port 9094",
		voters + "listeners=PLAINTEXT://:9000": "1@a:9093 is this node, but the node listens for peers on port 9001",
		"node.id=1 controller.quorum.voters=1@a:9092,2@b:9092 controller.listener.names=CONTROLLER " + both: "client listener PLAINTEXT",
		"sluice.seeds=a:9092,b:9092 listeners=PLAINTEXT://:9092 advertised.listeners=PLAINTEXT://b:9092":    "b:9092 is this node's client",
		"sluice.seeds=localhost:9092,localhost:9192 listeners=PLAINTEXT://:9092":                            "localhost:9092 is this node's client",

		voters + both + "controller.listener.names=CONTROLLER":                    "",
		voters + "listeners=PLAINTEXT://:9092":                                    "",
		voters + "listeners=PLAINTEXT://:9000 sluice.peer.listener=:7000":         "", // The port may be forwarded.
		"node.id=3 controller.quorum.voters=1@a:9092 listeners=PLAINTEXT://:9092": "",
		"sluice.seeds=127.0.0.2:9092 listeners=PLAINTEXT://127.0.0.1:9092":        "",
	} {
		_, warnings, err := staticOfLines(t, lines)
		got := fmt.Sprint(warnings, err)
		if !strings.Contains(got, want) || (want == "" && (err != nil || strings.Contains(got, "no cluster can form"))) {
			t.Errorf("%s:\ngot %s\nwant %q", lines, got, want)
		}
	}
}

func TestReplicationWarnings(t *testing.T) {
	for _, key := range internalReplicationKeys {
		for value, want := range map[string]string{"2": "ONE REPLICA", "3": "[]", "4": "at most three", "5": "at most three"} {
			s, _, err := staticOfLines(t, "sluice.seeds=a:1 "+key+"="+value)
			if err != nil {
				t.Fatal(err)
			}
			if got := fmt.Sprint(s.ReplicationWarnings(feature.Level9)); !strings.Contains(got, want) {
				t.Errorf("%s=%s: got %s, want %q", key, value, got, want)
			}
			if got := s.ReplicationWarnings(feature.Level10); got != nil {
				t.Errorf("%s=%s at level 10: %v", key, value, got)
			}
		}
	}
}
