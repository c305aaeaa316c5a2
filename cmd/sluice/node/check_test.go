package node

import (
	"crypto/x509"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/removal"
	"github.com/sluicelog/sluice/kafkaproto/testcert"
)

func TestCheckReadsDynamicKeystoresWhenAStartDoes(t *testing.T) {
	ca := testcert.NewCA(t)
	good, missing := ca.Issue(t, "broker").File, filepath.Join(t.TempDir(), "missing")
	expired := ca.Issue(t, "broker", func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Minute) }).File
	for _, c := range []struct{ listener, static, dynamic, want string }{
		{"client", missing, good, ""},
		{"client", good, missing, "listener CLIENT"},
		{"controller", expired, good, ""},
		{"controller", good, expired, "expired"},
		{"controller", missing, good, "TLS between brokers"},
	} {
		key := "listener.name." + c.listener + ".ssl.keystore.location"
		static, _, err := config.NewStatic(config.Layer{Name: "test", Values: map[string]string{
			"node.id": "1", "controller.quorum.voters": "1@localhost:9093,2@localhost:9094,3@localhost:9095",
			"listeners": "CLIENT://localhost:9092,CONTROLLER://localhost:9093", "controller.listener.names": "CONTROLLER",
			"listener.security.protocol.map": "CLIENT:SSL,CONTROLLER:SSL", "inter.broker.listener.name": "CLIENT",
			"ssl.keystore.location": good, "ssl.truststore.location": ca.File, key: c.static,
		}})
		if err != nil {
			t.Fatal(err)
		}
		settings := config.NewResolver(static)
		settings.SetDynamic(nil, map[string]string{key: c.dynamic}, removal.Defaults{})
		if _, err = check(settings, ""); (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestCheckReadsKeystoresOfDynamicListeners(t *testing.T) {
	good, missing := testcert.NewCA(t).Issue(t, "broker").File, filepath.Join(t.TempDir(), "missing")
	for name, listeners := range map[string]string{
		"ADDED": "CLIENT://localhost:9092,MOVED://localhost:9093,ADDED://localhost:9094",
		"MOVED": "CLIENT://localhost:9092,MOVED://localhost:9095",
	} {
		for file, want := range map[string]string{good: "", missing: "dynamic listener " + name + " would stay closed"} {
			static, _, err := config.NewStatic(config.Layer{Name: "test", Values: map[string]string{
				"listeners": "CLIENT://localhost:9092,MOVED://localhost:9093", "advertised.listeners": "CLIENT://localhost:9092",
				"listener.security.protocol.map": "CLIENT:PLAINTEXT,MOVED:SSL,ADDED:SSL", "inter.broker.listener.name": "CLIENT",
				"ssl.keystore.location": good, "listener.name." + strings.ToLower(name) + ".ssl.keystore.location": file,
			}})
			if err != nil {
				t.Fatal(err)
			}
			settings := config.NewResolver(static)
			settings.SetDynamic(nil, map[string]string{"listeners": listeners}, removal.Defaults{})
			if _, err = check(settings, ""); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
				t.Errorf("%s with %s: %v", name, file, err)
			}
		}
	}
}

func TestCheckComparesAllPorts(t *testing.T) {
	const monitoring, cluster = "sluice.http.monitoring.listeners=", "sluice.seeds=localhost:9093,localhost:9193 "
	registry := config.RegistryListenersKey + "="
	for settings, conflict := range map[string]bool{
		monitoring + "127.0.0.1:9092":                                true,
		monitoring + ":9092":                                         true,
		monitoring + "[::]:8080":                                     true,
		monitoring + "127.0.0.2:9092":                                false,
		monitoring + "127.0.0.1:0 sluice.http.listeners=127.0.0.1:0": false,
		monitoring + ":9093":                                         false,
		cluster + monitoring + ":9093":                               true,
		cluster + "sluice.peer.listener=localhost:9092":              true,
		"sluice.http.listeners=http://localhost:9092":                true,
		registry + ":8080":                                           true,
		registry + ":8080 " + config.RegistryFallbackKey + "=true":   false,
		registry + ":9092 " + config.RegistryFallbackKey + "=true":   true,
	} {
		values := map[string]string{"listeners": "PLAINTEXT://localhost:9092", "sluice.http.listeners": "localhost:8080"}
		for _, setting := range strings.Fields(settings) {
			key, value, _ := strings.Cut(setting, "=")
			values[key] = value
		}
		static, _, err := config.NewStatic(config.Layer{Name: "test", Values: values})
		if err == nil {
			_, err = Check(static, "")
		}
		if (err != nil) != conflict {
			t.Errorf("%s: %v", settings, err)
		}
	}
}
