package cli

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/cli/internal/startup"
	"github.com/sluicelog/sluice/controller/config"
)

func TestTablesHideAuxiliaryResources(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := start(t, "sluice.schema.registry.listeners=127.0.0.1:0")
		f.ok("", words("queue create jobs --replication-factor 1")...)
		f.ok(`schemas: [{subject: s, type: avro, schema: '"string"'}]`, words("apply -f -")...)
		for deadline := time.Now().Add(time.Minute); f.run("", words("topic describe _sluice_schemas")...).code != 0; time.Sleep(20 * time.Millisecond) {
			if time.Now().After(deadline) {
				t.Fatal("the registry has not created its topic")
			}
		}
		for list, name := range map[string]string{"topic list": "_sluice_schemas", "group list": "sluice-redrive-dlq.jobs"} {
			for flags, shown := range map[string]bool{"": false, " -o wide": false, " --internal": true, " -o json": true, " -o name": true} {
				if out := f.ok("", words(list+flags)...); strings.Contains(out, name) != shown || !strings.Contains(out, "jobs") {
					t.Errorf("%s%s:\n%s", list, flags, out)
				}
			}
		}
		f.failsWith("topic create tiered -c remote.storage.enable=true", exitFailed, "Set sluice.remote.url")
	})
}

func TestApplyStrimzi(t *testing.T) {
	t.Parallel()
	const file = `{apiVersion: kafka.strimzi.io/v1, kind: KafkaTopic, metadata: {name: orders}, spec: {partitions: 2}}
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaUser
metadata: {name: billing}
spec:
  authentication: {type: tls}
  authorization: {type: simple, acls: [{resource: {type: topic, name: orders}, operations: [Read]}]}
  quotas: {consumerByteRate: 2000000}
`
	f := start(t, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS")
	f.expectExit(0, "warning: standard input: line 3: no certificate is issued", file, "apply -f -")
	f.expectExit(0, "no changes", file, "apply -f -")
	for _, want := range []string{"partitions: 2", "User:CN=billing", `consumer_byte_rate: "2000000"`} {
		f.failsWith("export --only topics,acls,quotas", 0, want)
	}
	f.failsWith("quota set user=* producer_byte_rate=1", 0, "for every user, write <default>")
	f.failsWith("acl create --principal ${USER} --consumer --topic orders", 0, "variables are not expanded")
}

func TestDevListeners(t *testing.T) {
	for _, c := range []struct {
		chosen, key, value string
		pid                int
		kafka, registry    string
	}{
		{pid: 7, kafka: "PLAINTEXT://127.0.0.1:9092", registry: "127.0.0.1:8081"},
		{pid: 7, chosen: "::1", kafka: "PLAINTEXT://[::1]:9092", registry: "[::1]:8081"},
		{pid: 1, kafka: "PLAINTEXT://:9092", registry: ":8081"},
		{pid: 7, chosen: "0.0.0.0", kafka: "PLAINTEXT://:9092", registry: ":8081"},
		{pid: 7, key: "advertised.listeners", value: "PLAINTEXT://broker:9092", kafka: "PLAINTEXT://:9092", registry: ":8081"},
		{pid: 7, key: "advertised.listeners", value: "PLAINTEXT://localhost:9092", kafka: "PLAINTEXT://127.0.0.1:9092", registry: "127.0.0.1:8081"},
		{pid: 1, key: "advertised.listeners", value: "PLAINTEXT://localhost:9092", kafka: "PLAINTEXT://:9092", registry: ":8081"},
		{pid: 7, key: "advertised.host.name", value: "localhost", kafka: "PLAINTEXT://127.0.0.1:9092", registry: "127.0.0.1:8081"},
		{pid: 7, key: "port", value: "7000", kafka: "PLAINTEXT://127.0.0.1:7000", registry: "127.0.0.1:8081"},
		{pid: 7, key: "listeners", value: "PLAINTEXT://:19092", kafka: "PLAINTEXT://:19092", registry: ":8081"},
	} {
		given := []config.Layer{{Values: map[string]string{}}}
		if c.key != "" {
			given[0].Values[c.key] = c.value
		}
		o := devFlags{port: 9092, host: devHost(c.chosen, c.pid, given), derived: impliesListeners(given)}
		layers, err := o.layers(given)
		if err != nil {
			t.Fatal(err)
		}
		loaded, err := startup.Load(startup.Input{Layers: layers, Getenv: func(string) string { return "" }, AllInterfaces: o.host == ""})
		if err != nil {
			t.Fatal(err)
		}
		static := loaded.Static
		if kafka, registry := static.Get("listeners"), static.Get(config.RegistryListenersKey); kafka != c.kafka || registry != c.registry {
			t.Errorf("%+v: listens on %s and %s", c, kafka, registry)
		}
	}
}

func TestDemoPrintsItsBannerFirst(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	r := offline(t).background(nil, words("dev --demo --port 0")...)
	r.await("banner", func(_, said string) bool { return strings.Contains(said, "Sample traffic") })
	if said := r.errOut.String(); !strings.HasPrefix(said, "sluice ") || strings.Contains(said, `"audit"`) ||
		!strings.Contains(said, "anonymous clients are super users") {
		t.Errorf("the demo printed:\n%s", said)
	}
}

func TestBrokersCannotBootstrapInOneDirectory(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := offline(t)
		var peers []string
		for range 2 {
			l, err := listenLoopback()
			if err != nil {
				t.Fatal(err)
			}
			peers = append(peers, l.Addr().String())
			l.Close()
		}
		serve := "serve --data " + f.dir + " --seeds " + strings.Join(peers, ",") +
			" --override listeners=PLAINTEXT://127.0.0.1:0 --override sluice.http.listeners= --override sluice.peer.listener="
		f.background(nil, words(serve+peers[0])...).await("bootstrap", func(_, said string) bool { return strings.Contains(said, "no cluster yet") })
		f.failsWith(serve+peers[1], exitConflict, "data directory "+f.dir+" is in use by another broker")
	})
}

func TestLintTranslatesTheTieredStoragePlugin(t *testing.T) {
	f := offline(t)
	file := filepath.Join(f.dir, "server.properties")
	text := "rsm.config." + strings.Join(strings.Fields(`key.prefix=prod/ storage.s3.bucket.name=archive storage.s3.region=eu-west-1
		storage.s3.path.style.access.enabled=true storage.s3.endpoint.url=http://hidden:hidden@127.0.0.1:9/
		storage.aws.access.key.id=hidden storage.aws.secret.access.key=hidden`), "\nrsm.config.")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	const want = "sluice.remote.url=s3://archive/sluice-prod sluice.remote.endpoint=http://127.0.0.1:9 sluice.remote.region=eu-west-1 " +
		"sluice.remote.path.style=true sluice.remote.access.key.id=KEY sluice.remote.secret.access.key=SECRET"
	if r := f.run("", "config", "lint", file); !strings.Contains(r.out+r.errOut, want) || strings.Contains(r.out+r.errOut, "hidden") {
		t.Errorf("lint printed:\n%s%s", r.out, r.errOut)
	}
	f.ok("", words("config print "+file+" --override "+strings.ReplaceAll(want, " ", " --override "))...)
}

func TestCanceledDialIsNoOutage(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	d := &dialer{lost: func(addr string, err error) { t.Errorf("%s is reported as unreachable: %v", addr, err) }}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := d.dial(ctx, "tcp", l.Addr().String()); err == nil {
		t.Fatal("a canceled dial has succeeded")
	}
	if addr, err := d.failed(); addr != "" {
		t.Errorf("%s is recorded as unreachable: %v", addr, err)
	}
}
