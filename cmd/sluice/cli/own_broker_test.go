package cli

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// container returns the root directory of a container with some files.
func container(t *testing.T, files map[string]string) string {
	root := t.TempDir()
	for name, text := range files {
		path := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	for _, process := range []string{"7", "8"} { // Any other process belongs to another container.
		os.Symlink(root, filepath.Join(root, "proc", process, "root"))
	}
	return root
}

func TestSeedsInContainer(t *testing.T) {
	const process, serve = "/proc/7/cmdline", "sluice\x00serve\x00--override\x00listeners=PLAINTEXT://:5\x00"
	for name, c := range map[string]struct {
		files              map[string]string
		variable, protocol string
		want               string
	}{
		"no settings":   {want: "localhost:9092"},
		"variable":      {variable: "PLAINTEXT://:29092", want: "localhost:29092"},
		"mounted file":  {files: map[string]string{imageConfigFile: "listeners=PLAINTEXT://:39092"}, want: "localhost:39092"},
		"both":          {files: map[string]string{imageConfigFile: "listeners=PLAINTEXT://:39092"}, variable: "PLAINTEXT://:1", want: "localhost:1"},
		"default works": {variable: "PLAINTEXT://:29092,SASL_PLAINTEXT://0.0.0.0:9092", want: "localhost:9092"},
		"bound host":    {variable: "PLAINTEXT://kafka:9092", want: "kafka:9092"},
		"login":         {variable: "PLAINTEXT://:1,SASL_PLAINTEXT://:2", protocol: "SASL_PLAINTEXT", want: "localhost:2"},
		"other file": {want: "localhost:4", files: map[string]string{
			process: "/usr/bin/sluice\x00serve\x00/my.properties\x00", "/my.properties": "listeners=PLAINTEXT://:4",
		}},
		"override": {want: "localhost:5", files: map[string]string{process: serve}},
		"exported by a script": {want: "localhost:6", files: map[string]string{
			process: "sluice\x00serve\x00", "/proc/7/environ": "A=b\x00KAFKA_LISTENERS=PLAINTEXT://:6\x00",
		}},
		"two brokers":       {want: "localhost:9092", files: map[string]string{process: serve, "/proc/8/cmdline": serve}},
		"another container": {want: "localhost:9092", files: map[string]string{"/proc/9/cmdline": serve}},
	} {
		e := &env{testContainer: container(t, c.files)}
		if c.variable != "" {
			e.environ = []string{"KAFKA_LISTENERS=" + c.variable}
		}
		props := properties{values: map[string]string{"security.protocol": c.protocol}}
		if got := e.seeds(props); !slices.Equal(got, []string{c.want}) {
			t.Errorf("%s: got %v, want %s", name, got, c.want)
		}
	}

	outside := &env{environ: []string{"KAFKA_LISTENERS=PLAINTEXT://:29092"}}
	if _, inImage := outside.containerRoot(); !inImage && outside.seeds(properties{})[0] != "localhost:9092" {
		t.Errorf("outside a container, the seeds are %v", outside.seeds(properties{}))
	}
}

// TestCommandsInContainer advertises a published port, at which another cluster listens inside the container.
func TestCommandsInContainer(t *testing.T) {
	other := start(t, "sluice.cluster.id=clusterclusterclusterQ")
	f := start(t, "advertised.listeners=PLAINTEXT://"+other.addr)
	f.container = container(t, nil)

	f.ok("", "topic", "create", "orders")
	f.ok("1\n", "produce", "orders")
	f.ok("2\n", "kafka-console-producer", "--bootstrap-server", f.addr, "--topic", "orders")
	f.ok("", "cluster", "health")
	if got := f.ok("", "consume", "orders", "-g", "billing", "-n", "2"); got != "1\n2\n" {
		t.Errorf("consumed %q", got)
	}
	if got := other.ok("", "topic", "list", "-o", "name"); got != "" {
		t.Errorf("the other cluster has the topics %q", got)
	}
}

// TestShortcutNeedsContainerAndDirectConnection leaves a client outside, or behind a load balancer, with the advertised address.
func TestShortcutNeedsContainerAndDirectConnection(t *testing.T) {
	const advertised = "127.0.0.1:1"
	f := start(t, "advertised.listeners=PLAINTEXT://"+advertised)
	balancer := forward(t, "127.0.0.1:0", f.addr, 0)

	for _, c := range []struct{ root, seed, want string }{
		{root: container(t, nil), seed: f.addr, want: f.addr},
		{root: container(t, nil), seed: balancer, want: advertised},
		{seed: f.addr, want: advertised},
	} {
		e := &env{ctx: t.Context(), testContainer: c.root}
		if _, inImage := e.containerRoot(); inImage && c.root == "" {
			continue // The test itself runs in a container with Sluice's package.
		}
		e.bootstrap, e.timeout = []string{c.seed}, time.Minute

		cl, err := e.connect(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		cl.Close()
		if got := cl.dialer.own.route(advertised); got != c.want {
			t.Errorf("%+v: dials %s", c, got)
		}
	}
}

func TestPublishedPortWithoutBroker(t *testing.T) {
	isolated(t, func(t *testing.T) {
		proxy := forward(t, "127.0.0.1:0", "", time.Hour)
		for _, flags := range []string{"", "--tls-ca system"} {
			r := offline(t).run("", words("topic list -b "+proxy+" "+flags)...)
			if r.code != exitUnreachable || !strings.Contains(r.errOut, "may not be listening yet") {
				t.Errorf("%q: exit code %d, %s", flags, r.code, r.errOut)
			}
		}
	})
}
