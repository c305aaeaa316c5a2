package main

import (
	"crypto/x509"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/validate"
	"go.yaml.in/yaml/v3"
)

// unpackImage reads the image as "docker load" does, and extracts its file system.
func unpackImage(t *testing.T) (root string, config v1.Config) {
	image, err := tarball.ImageFromPath(artifact(t, ".oci.tar"), nil)
	check(t, err)
	file, err := image.ConfigFile()
	check(t, err)
	layers, err := image.Layers()
	check(t, err)
	layer, err := layers[0].Uncompressed()
	check(t, err)
	defer layer.Close()
	root = t.TempDir()
	extract := exec.Command("tar", "-xp", "-C", root)
	extract.Stdin = layer
	succeed(t, extract)
	return root, file.Config
}

// container returns a host with the image's files, user and environment.
func (n *network) container(names ...string) (*host, v1.Config) {
	h := newHost(n.t)
	root, config := unpackImage(n.t)
	h.root, h.user, h.env = root, config.User, config.Env
	check(n.t, os.Mkdir(root+"/proc", 0o755))
	n.attach(h, names...)
	return h, config
}

func TestImage(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	tool(t, "tar", "-xf", artifact(t, ".oci.tar"), "-C", dir)
	index, err := layout.ImageIndexFromPath(dir)
	check(t, err)
	check(t, validate.Index(index))

	n := newNetwork(t)
	broker, config := n.container("broker")
	if !x509.NewCertPool().AppendCertsFromPEM([]byte(read(t, broker.root+"/etc/ssl/certs/ca-certificates.crt"))) {
		t.Error("the image has no CA certificates")
	}
	stop := broker.start(slices.Concat(config.Entrypoint, config.Cmd)...)
	broker.await(config.Healthcheck.Test[1:]...)
	client, _ := n.container()
	client.env = append(client.env, "SLUICE_BOOTSTRAP_SERVER=broker:9092")
	client.roundTrip()
	contains(t, n.get(broker, 8080, "/metrics"), `topic="orders"`)
	contains(t, tool(t, "stat", "-c", "%u", broker.root+dataDir+"/orders-0"), "65532")
	stop()
	if broker.command(config.Healthcheck.Test[1:]...).Run() == nil {
		t.Error("the health check passes without a broker")
	}
}

// TestDockerfile runs the build step, and compares its files and the final stage's instructions with the image.
func TestDockerfile(t *testing.T) {
	t.Parallel()
	text := read(t, checkout.asset("Dockerfile"))
	root, c := unpackImage(t)
	list := func(args []string) string { return `["` + strings.Join(args, `", "`) + `"]` }
	keys := func(set map[string]struct{}) string { return strings.Join(slices.Sorted(maps.Keys(set)), " ") }
	contains(t, text, "USER "+c.User, "ENV "+strings.Join(c.Env, " "), "EXPOSE "+keys(c.ExposedPorts), "VOLUME "+keys(c.Volumes),
		"STOPSIGNAL "+c.StopSignal, "ENTRYPOINT "+list(c.Entrypoint), "CMD "+list(c.Cmd),
		fmt.Sprintf("HEALTHCHECK --interval=%s --timeout=%s --start-period=%s CMD %s",
			c.Healthcheck.Interval, c.Healthcheck.Timeout, c.Healthcheck.StartPeriod, list(c.Healthcheck.Test[1:])))
	out := t.TempDir()
	step := regexp.MustCompile(`(?s)\nRUN (?:--mount\S+ )*(.*?)\n\n`).FindStringSubmatch(text)[1]
	tool(t, "env", "-C", checkout.root, "OUT="+out, "TARGETARCH="+hostPlatform.arch, "GOCACHE="+tool(t, "go", "env", "GOCACHE"),
		"sh", "-c", step)
	tool(t, "diff", "-r", root, out+"/rootfs")
}

func TestCompose(t *testing.T) {
	t.Parallel()
	var compose struct {
		Services map[string]struct {
			Environment map[string]string
			Secrets     []struct{ Source string }
			Ports       []string
		}
	}
	check(t, yaml.Unmarshal([]byte(read(t, checkout.asset("compose.yaml"))), &compose))
	n := newNetwork(t)
	var brokers []*host
	for name, service := range compose.Services {
		h, config := n.container(name)
		for key, value := range service.Environment {
			h.env = append(h.env, key+"="+value)
		}
		write(t, h.root+"/run/secrets/"+service.Secrets[0].Source, "the secret of this test")
		published := strings.Split(service.Ports[0], ":")
		contains(t, service.Environment["KAFKA_ADVERTISED_LISTENERS"], "HOST://localhost:"+published[1])
		contains(t, service.Environment["KAFKA_LISTENERS"], "HOST://:"+published[2])
		h.start(slices.Concat(config.Entrypoint, config.Cmd)...)
		brokers = append(brokers, h)
	}
	for _, h := range brokers {
		h.await("sluice", "healthcheck")
	}
	brokers[0].run("sluice", "cluster", "wait", "--nodes=3", "--timeout=1m")
	brokers[0].roundTrip()
	for _, h := range brokers {
		awaitReplica(h, dataDir)
	}
	status := func(args ...string) string {
		return n.run(append([]string{"curl", "-sSo", "/dev/null", "-w", "%{http_code}", "http://" + brokers[0].address + ":8080/topics"}, args...)...)
	}
	if got := status("-HHost: localhost:18080") + status("-HHost: other.test:18080"); got != "200403" {
		t.Errorf("the console's statuses through a published port and under another name are %s", got)
	}
}

// awaitReplica waits until a broker's own log has the last record of roundTrip.
func awaitReplica(h *host, dir string) {
	h.t.Helper()
	eventually(h.t, func() error {
		_, err := output(exec.Command("grep", "-rq", "second", h.root+dir+"/orders-0"))
		return err
	})
}
