package cli

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestHealthcheck(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := start(t)
		r := f.run("", "healthcheck")
		if r.code != 0 || r.out != "" || r.errOut != "healthy: 1 broker of cluster clusterclusterclusterA\n" {
			t.Errorf("exit %d, %q, said %q", r.code, r.out, r.errOut)
		}
		// Container engines know 0 and 1 alone.
		if r := f.run("", "healthcheck", "-b", "127.0.0.1:1"); r.code != 1 {
			t.Errorf("no broker: exit %d, want 1", r.code)
		}
	})
}

// TestReadyWithoutReport asks a broker that ignores the question, as Kafka and earlier releases do.
func TestReadyWithoutReport(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := start(t)
		f.node.Broker().Node = nil
		if r := f.run("", "healthcheck", "--ready"); r.code != 0 || !strings.Contains(r.errOut, "does not report its readiness") {
			t.Errorf("exit %d, %q", r.code, r.errOut)
		}
	})
}

// TestHealthcheckWithoutMajority asks the last of three brokers, which responds but can neither write nor read.
func TestHealthcheckWithoutMajority(t *testing.T) {
	isolated(t, func(t *testing.T) {
		c := startCluster(t, 3)
		last := c.names[2][1]
		c.ok("", "cluster", "wait", "--healthy")
		if r := c.run("", "healthcheck", "--ready", "-b", last); r.code != 0 || !strings.HasPrefix(r.errOut, "healthy: 3 brokers") {
			t.Errorf("with all brokers: exit %d, %q", r.code, r.errOut)
		}

		c.killBroker(1)
		c.killBroker(2)
		time.Sleep(15 * time.Second)
		if r := c.run("", "healthcheck", "--ready", "-b", last); r.code != 1 || !strings.Contains(r.errOut, "not ready (failed checks: ") {
			t.Errorf("--ready: exit %d, %q", r.code, r.errOut)
		}
		r := c.run("", "healthcheck", "-b", last)
		if r.code != 0 || !strings.Contains(r.errOut, "no active controller") || strings.Contains(r.errOut, "brokers") {
			t.Errorf("plain check: exit %d, %q", r.code, r.errOut)
		}
	})
}

// TestOwnListener finds the port of the broker that the same environment configures.
func TestOwnListener(t *testing.T) {
	for listeners, want := range map[string][]string{
		"":                           nil,
		"PLAINTEXT://:19092":         {"localhost:19092"},
		"PLAINTEXT://0.0.0.0:19092":  {"localhost:19092"},
		"PLAINTEXT://10.0.0.1:19092": {"10.0.0.1:19092"},
		"SSL://:9093":                nil,
		"nonsense":                   nil,
	} {
		e := &env{environ: []string{"KAFKA_LISTENERS=" + listeners}}
		if got, _ := e.ownListener(); !slices.Equal(got, want) {
			t.Errorf("%q: got %v, want %v", listeners, got, want)
		}
	}
}
