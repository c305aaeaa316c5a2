//go:build linux

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// composeBroker is a service of the shipped Compose file, whose container can be created again from another image.
type composeBroker struct {
	*host
	network     *network
	environment map[string]string
	stop        func()
}

// recreate stops the broker, and starts it from an image archive with the same volume and address.
func (b *composeBroker) recreate(archive string) {
	root := b.t.TempDir()
	config := unpackArchive(b.t, archive, root)
	check(b.t, os.MkdirAll(root+"/proc", 0o755))
	check(b.t, os.Link(b.network.hostsFile, root+"/etc/hosts"))
	write(b.t, root+"/run/secrets/peer", "the secret of three brokers")
	if b.stop != nil {
		b.stop()
		check(b.t, os.RemoveAll(root+dataDir))
		check(b.t, os.Rename(b.root+dataDir, root+dataDir))
	}

	b.root = root
	b.user = "65532:65532"
	b.env = slices.Clone(config.Env)
	for key, value := range b.environment {
		b.env = append(b.env, key+"="+value)
	}
	b.stop = b.start(slices.Concat(config.Entrypoint, config.Cmd)...)
}

func TestImagesThroughAnUpgradeAndARollback(t *testing.T) {
	t.Parallel()
	released, err := releasedDist()
	check(t, err)

	for _, image := range []string{"sluice", "sluice-dev"} {
		t.Run(image, func(t *testing.T) {
			archives, _ := filepath.Glob(filepath.Join(released, imagePattern(image)))
			if len(archives) != 1 {
				t.Fatalf("the release has the archives %v", archives)
			}
			rollImages(t, archives[0], artifactLike(t, imagePattern(image)))
		})
	}
}

// rollImages requires after each restart that the cluster is whole, and that a group reads exactly the one new record.
func rollImages(t *testing.T, released, current string) {
	var compose struct {
		Services map[string]struct{ Environment map[string]string }
	}
	check(t, yaml.Unmarshal([]byte(read(t, checkout.asset("compose.yaml"))), &compose))

	n := newNetwork(t)
	var brokers []*composeBroker
	for name, service := range compose.Services {
		h, _ := n.container(name)
		brokers = append(brokers, &composeBroker{host: h, network: n, environment: service.Environment})
	}
	for _, b := range brokers {
		b.recreate(released)
	}

	client, _ := n.container()
	client.env = append(client.env, "SLUICE_BOOTSTRAP_SERVER=broker1:9092,broker2:9092,broker3:9092")
	awaitCluster := func() { client.run("sluice", "cluster", "wait", "--healthy", "--nodes=3", "--timeout=1m") }
	awaitCluster()
	client.run("sluice", "topic", "create", "orders", "-p", "1")
	client.run("sluice", "group", "seek", "billing", "--to", "start", "--topic", "orders")

	var written []string
	for _, archive := range []string{current, released} {
		for _, b := range brokers {
			b.recreate(archive)
			awaitCluster()

			record := fmt.Sprint("record ", len(written))
			produce := client.command("sluice", "produce", "orders", "--timeout=1m")
			produce.Stdin = strings.NewReader(record + "\n")
			succeed(t, produce)
			written = append(written, record)
			if got := client.run("sluice", "consume", "orders", "-g", "billing", "-n", "1", "--timeout=1m"); got != record {
				t.Fatalf("the group read %q, want %q", got, record)
			}
		}
	}
	if got := client.run("sluice", "consume", "orders", "-e", "--timeout=1m"); got != strings.Join(written, "\n") {
		t.Errorf("the topic has %q, want %q", got, written)
	}
}
