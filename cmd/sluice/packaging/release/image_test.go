package main

import (
	"crypto/x509"
	"errors"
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

// unpackImage extracts the production image.
func unpackImage(t testing.TB) (root string, config v1.Config) {
	root = t.TempDir()
	return root, unpackImageTo(t, "sluice", root)
}

// unpackImageTo reads an image as "docker load" does, and extracts its file system.
func unpackImageTo(t testing.TB, name, root string) v1.Config {
	return unpackArchive(t, artifactLike(t, imagePattern(name)), root)
}

func imagePattern(name string) string { return name + "_*_linux_" + hostPlatform.arch + ".oci.tar" }

func unpackArchive(t testing.TB, archive, root string) v1.Config {
	image, err := tarball.ImageFromPath(archive, nil)
	check(t, err)
	file, err := image.ConfigFile()
	check(t, err)
	layers, err := image.Layers()
	check(t, err)
	layer, err := layers[0].Uncompressed()
	check(t, err)
	defer layer.Close()
	extract := exec.Command("tar", "-xp", "-C", root)
	extract.Stdin = layer
	succeed(t, extract)
	return file.Config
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

// TestDockerfile runs the build steps, and compares their files and the instructions of each target with its image.
func TestDockerfile(t *testing.T) {
	t.Parallel()
	text := read(t, checkout.asset("Dockerfile"))
	stage := func(name string) string {
		_, rest, _ := strings.Cut(text, " AS "+name+"\n")
		body, _, _ := strings.Cut(rest, "\nFROM ")
		return body
	}
	if !strings.HasSuffix(text, stage("production")) {
		t.Error("the production image is not the default target")
	}
	list := func(args []string) string { return `["` + strings.Join(args, `", "`) + `"]` }
	keys := func(set map[string]struct{}) string { return strings.Join(slices.Sorted(maps.Keys(set)), " ") }

	// Only BuildKit sets TARGETARCH.
	for _, target := range []struct{ image, stage, builder, arch string }{
		{"sluice", "production", "build", hostPlatform.arch}, {"sluice-dev", "dev", "build-dev", ""},
	} {
		root := t.TempDir()
		c := unpackImageTo(t, target.image, root)
		contains(t, stage(target.stage), "--from="+target.builder+" ", "USER "+c.User, "ENV "+strings.Join(c.Env, " ")+"\n",
			"EXPOSE "+keys(c.ExposedPorts), "VOLUME "+keys(c.Volumes), "STOPSIGNAL "+c.StopSignal, "ENTRYPOINT "+list(c.Entrypoint), "CMD "+list(c.Cmd))
		if c.WorkingDir != "" {
			contains(t, stage(target.stage), "WORKDIR "+c.WorkingDir+"\n")
		}
		want := ""
		if h := c.Healthcheck; h != nil {
			want = fmt.Sprintf("HEALTHCHECK --interval=%s --timeout=%s --start-period=%s CMD %s", h.Interval, h.Timeout, h.StartPeriod, list(h.Test[1:]))
		}
		if got := regexp.MustCompile(`HEALTHCHECK.*`).FindString(stage(target.stage)); got != want {
			t.Errorf("%s has %q, want %q", target.stage, got, want)
		}

		out := t.TempDir()
		step := regexp.MustCompile(`(?s)\nRUN (mkdir .*)`).FindStringSubmatch(stage(target.builder))[1]
		tool(t, "env", "-C", checkout.root, "OUT="+out, "TARGETARCH="+target.arch, "sh", "-c", step)
		tool(t, "diff", "-r", "--no-dereference", root, out+"/rootfs")
	}
}

func TestCompose(t *testing.T) {
	t.Parallel()
	var compose struct {
		Name     string
		Services map[string]struct {
			Environment map[string]string
			Secrets     []string
			Ports       []string
			Healthcheck struct{ Test []string }
		}
		Secrets map[string]struct{ Environment string }
	}
	check(t, yaml.Unmarshal([]byte(read(t, checkout.asset("compose.yaml"))), &compose))
	if compose.Name != "sluice" || compose.Secrets["peer"].Environment != "SLUICE_PEER_SECRET" {
		t.Errorf("an existing project would lose its volumes or its secret: %s, %v", compose.Name, compose.Secrets)
	}

	n := newNetwork(t)
	var brokers []*host
	var stops []func()
	for name, service := range compose.Services {
		h, config := n.container(name)
		for key, value := range service.Environment {
			h.env = append(h.env, key+"="+value)
		}
		variable := compose.Secrets[service.Secrets[0]].Environment // In a fresh shell, Compose takes it from .env.
		secret := tool(t, "env", "-i", "sh", "-c", `. "$0"; echo $`+variable, checkout.asset(".env"))
		write(t, h.root+"/run/secrets/"+service.Secrets[0], secret)
		published := strings.Split(service.Ports[0], ":")
		contains(t, service.Environment["KAFKA_ADVERTISED_LISTENERS"], "HOST://localhost:"+published[1])
		contains(t, service.Environment["KAFKA_LISTENERS"], "HOST://:"+published[2])
		stops = append(stops, h.start(slices.Concat(config.Entrypoint, config.Cmd)...))
		brokers = append(brokers, h)
	}
	healthcheck := compose.Services["broker1"].Healthcheck.Test[1:]
	for _, h := range brokers {
		h.await(healthcheck...)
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

	stops[1]()
	stops[2]()
	eventually(t, func() error {
		if brokers[0].command(healthcheck...).Run() == nil {
			return errors.New("the health check passes without a majority")
		}
		return nil
	})
}

// awaitReplica waits until a broker's own log has the last record of roundTrip.
func awaitReplica(h *host, dir string) {
	h.t.Helper()
	eventually(h.t, func() error {
		_, err := output(exec.Command("grep", "-rq", "second", h.root+dir+"/orders-0"))
		return err
	})
}
