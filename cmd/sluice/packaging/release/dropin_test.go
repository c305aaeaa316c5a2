//go:build linux

package main

import (
	"cmp"
	"debug/elf"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"
)

const readyLine = `"msg":"ready"`

// form is a way in which people run one of Kafka's images, and what must result from it here.
type form struct {
	Name    string
	Service service `yaml:",inline"`
	// Ports are OUTSIDE:INSIDE. Client is kcat's bootstrap address and options. Both default to port 9092 on localhost.
	Ports  []string
	Client string
	// Script is copied to ScriptPath after the start.
	Script     string
	ScriptPath string `yaml:"script_path"`
	// WaitsFor is a pattern of the log, and Listens has ports. The caller waits for either, and then uses the broker at once.
	WaitsFor string `yaml:"waits_for"`
	Listens  []string
	// Check is run in the container until it succeeds.
	Check []string
	// Keeps requires the records in a second container, which has only the named volumes of the first.
	Keeps bool
	// Fails is a pattern of the message with which the container must exit.
	Fails string
}

func readForms(t testing.TB, name string) []form {
	var file struct {
		Shared yaml.Node
		Forms  []form
	}
	decoder := yaml.NewDecoder(strings.NewReader(read(t, "testdata/"+name)))
	decoder.KnownFields(true)
	check(t, decoder.Decode(&file))
	return file.Forms
}

func TestComposeFilesForKafka(t *testing.T) { testForms(t, "compose_forms.yaml") }

func TestTestcontainers(t *testing.T) { testForms(t, "testcontainers.yaml") }

func testForms(t *testing.T, name string) {
	t.Parallel()
	for _, f := range readForms(t, name) {
		t.Run(f.Name, func(t *testing.T) {
			t.Parallel()
			f.test(t)
		})
	}
}

func (f form) test(t *testing.T) {
	e := newEngine(t)
	if f.Fails != "" {
		c := e.run(f.Service)
		if status := c.wait(); status == 0 || !regexp.MustCompile(f.Fails).MatchString(c.log.String()) {
			t.Errorf("got status %d, want a failure with %q", status, f.Fails)
		}
		return
	}

	if f.Ports == nil {
		f.Ports = []string{"9092:9092"}
	}
	for _, ports := range f.Ports {
		e.publish(ports)
	}
	client := cmp.Or(f.Client, "localhost:"+strings.Split(f.Ports[0], ":")[0])
	c := f.start(e)
	c.produce(client)
	if f.Check != nil {
		eventually(t, func() error {
			_, err := output(c.exec(f.Check...))
			return err
		})
	}

	if f.Keeps {
		if strings.Contains(c.log.String(), "sluice.data.ephemeral") {
			t.Error("the broker warns that its data does not last")
		}
		c.kill()
		c = f.start(e)
	}
	c.consume(client)

	check(t, c.process.Signal(syscall.SIGTERM)) // In most forms, the main process is a shell.
	c.wait()
	if !cleanStop.MatchString(c.log.String()) {
		t.Error("the broker did not stop cleanly")
	}
}

var cleanStop = regexp.MustCompile(`"msg":"stopped".*"clean":true`)

// start returns when the form's caller would take the broker for ready. The first of the ports must be open by then.
func (f form) start(e *engine) *container {
	c := e.run(f.Service)
	if f.Script != "" {
		c.copyIn(f.ScriptPath, f.Script)
	}

	for _, port := range f.Listens {
		eventually(e.t, func() error {
			_, err := output(c.exec("/bin/sh", "-c", "nc -vz -w 1 localhost "+port))
			return err
		})
	}
	if f.Listens == nil {
		c.awaitLog(cmp.Or(f.WaitsFor, readyLine))
	}

	conn, err := e.dial(strings.Split(f.Ports[0], ":")[1])
	check(e.t, err)
	conn.Close()
	return c
}

// TestVolumesOfBothImages moves each volume between the images, with a read-only root and a user that neither knows.
func TestVolumesOfBothImages(t *testing.T) {
	t.Parallel()
	for _, dir := range []string{dataDir, "/var/lib/kafka", "/var/lib/kafka/data", "/bitnami", "/bitnami/kafka", "/bitnami/kafka/data",
		"/kafka", "/tmp/kraft-combined-logs", "/tmp/kafka-logs"} {
		t.Run(dir, func(t *testing.T) {
			t.Parallel()
			e, s := newEngine(t), service{Image: "sluice", User: "12345:54321", ReadOnly: true, Volumes: []string{"data:" + dir}}
			c := e.run(s)
			c.awaitLog(readyLine)
			c.produce("kafka:9092")
			check(t, c.process.Signal(syscall.SIGTERM))
			if status := c.wait(); status != 0 || strings.Contains(c.log.String(), `"WARN"`) {
				t.Errorf("got status %d, or a warning", status)
			}

			s.Image = "sluice-dev"
			c = e.run(s)
			c.awaitLog(readyLine)
			c.consume("kafka:9092")
			c.kill()

			s.User = "1000"
			c = e.run(s)
			c.wait()
			contains(t, c.log.String(), "runs as user 1000", "owned by user 12345", "chown -R 1000")
		})
	}
}

// TestAdviceAboutAnAnonymousVolume gives later containers the first one's volumes, as Compose and --volumes-from do.
func TestAdviceAboutAnAnonymousVolume(t *testing.T) {
	t.Parallel()
	e, anonymous := newEngine(t), strings.Repeat("a", 64)+":"+dataDir
	c := e.run(service{Volumes: []string{anonymous}})
	c.awaitLog(readyLine)
	c.produce("kafka:9092")
	c.kill()

	c = e.run(service{Volumes: []string{anonymous}, Environment: map[string]string{"KAFKA_NODE_ID": "7"}})
	c.wait()
	contains(t, c.log.String(), "--renew-anon-volumes")

	both := []string{anonymous, "data:/var/lib/kafka/data"}
	c = e.run(service{Volumes: both})
	c.awaitLog(readyLine)
	c.kill()
	advice := regexp.MustCompile(`sluice-dev:VERSION (cp [^\\]*)`).FindStringSubmatch(c.log.String())
	if advice == nil {
		t.Fatal("the broker advises no copy")
	}
	e.run(service{Volumes: both, Command: strings.Fields(advice[1])}).wait()

	c = e.run(service{Volumes: both[1:], Environment: map[string]string{"KAFKA_LOG_DIRS": "/var/lib/kafka/data"}})
	c.awaitLog(readyLine)
	c.consume("kafka:9092")
}

func TestKafkasDataStaysUntouched(t *testing.T) {
	t.Parallel()
	for _, environment := range []map[string]string{nil, {"KAFKA_LOG_DIRS": "/var/lib/kafka/data"}} {
		e := newEngine(t)
		dir := e.volume("0", "")
		write(t, dir+"/meta.properties", "version=1\ncluster.id=clusterclusterclusterA\nnode.id=1\n")
		write(t, dir+"/orders-0/00000000000000000000.log", "records")
		list := func() string { return tool(t, "find", dir, "-printf", `%p %s %T@\n`) }
		before := list()

		c := e.run(service{Image: "sluice", User: "root", Environment: environment, Volumes: []string{"0:/var/lib/kafka/data"}})
		if status := c.wait(); status == 0 || list() != before {
			t.Errorf("got status %d and the files\n%s", status, list())
		}
		contains(t, c.log.String(), "holds the data of Apache Kafka", "sluice log import")
	}
}

func TestMountedFileKeepsTheHTTPPort(t *testing.T) {
	t.Parallel()
	for _, command := range [][]string{nil, {"dev"}} {
		e := newEngine(t)
		e.run(service{
			Image: "sluice", Command: command, Files: map[string]string{configFile: "listeners=PLAINTEXT://:29092\n"},
		})
		e.outside.get(e.inside, 8080, "/readyz")
	}
}

func TestProgramsOfTheImages(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		image, command, want string
		status               int
	}{
		{"sluice", "sh -c true", "use the image sluice-dev", 127},
		{"sluice", "/etc/confluent/docker/run", "use the image sluice-dev", 127},
		{"sluice", "topci", `did you mean "topic"`, 2},
		{"sluice", "sluice version", "sluice ", 0},
		{"sluice", "kafka-storage format -t a -c " + configFile + " --feature a=1", "unknown flag: --feature", 1},
		{"sluice-dev", "version", "sluice ", 0},
		{"sluice-dev", "false", "", 1},
		{"sluice-dev", "sh -c touch${IFS}a&&realpath${IFS}a", "/home/appuser/a", 0},
		{"sluice-dev", "ls ./opt/kafka/bin", "kafka-topics.sh", 0},
		{"sluice-dev", "chmod +x /etc/confluent/docker/run /opt/kafka/bin/kafka-server-start.sh", "", 0},
		{"sluice-dev", "id appuser", "gid=0(root) groups=0(root),1000(appuser)", 0},
		{"sluice-dev", "sh -c sluice${IFS}ls", `unknown command "ls"`, 2},
		{"sluice-dev", "sh -c exit${IFS}3", "", 3},
		{"sluice-dev", "pgrep -x sluice", "", 1},
		{"sluice-dev", "cub zk-ready zookeeper:2181 30", "needs no ZooKeeper", 0},
		{"sluice-dev", "/etc/passwd", "make it executable", 126},
		{"sluice-dev", "/missing", "lists the programs", 127},
		{"sluice-dev", "kafka-server-stop.sh", "No broker is running", 1},
		{"sluice-dev", "cat /usr/share/doc/sluice/SOURCES", " glibc=", 0},
		{"sluice-dev", "cat /usr/share/doc/busybox/copyright /usr/share/common-licenses/GPL-2", "GNU GENERAL PUBLIC LICENSE", 0},
	} {
		run := newEngine(t).run(service{Image: c.image, Command: strings.Fields(c.command)})
		if status := run.wait(); status != c.status || !strings.Contains(run.log.String(), c.want) {
			t.Errorf("%+v: got status %d", c, status)
		}
	}

	run := newEngine(t).run(service{Command: []string{"sleep", "infinity"}})
	run.awaitProgram("sleep")
	if got := succeed(t, run.exec("pgrep", "-f", "sleep inf")); got != "1" {
		t.Errorf("pgrep found %q", got)
	}

	known := "\n" + succeed(t, run.exec("busybox", "--list")) + "\n"
	for name := range strings.FieldsSeq(applets) {
		contains(t, known, "\n"+name+"\n")
	}

	root, _ := sharedImage(t, "sluice")
	if got := tool(t, "find", root, "-type", "f", "-perm", "/111"); got != root+"/usr/bin/sluice" {
		t.Errorf("the production image has the programs\n%s", got)
	}
}

// TestToolsOfTheOtherArchitecture checks that the loader and the libraries are those of that architecture.
func TestToolsOfTheOtherArchitecture(t *testing.T) {
	t.Parallel()
	arch, machine := "arm64", elf.EM_AARCH64
	if hostPlatform.arch == arch {
		arch, machine = "amd64", elf.EM_X86_64
	}
	packages, err := fetchPackages(t.TempDir(), arch, "bash")
	check(t, err)
	files, err := packages.programs(arch, "usr/bin/bash")
	check(t, err)
	archive, err := files.tar(time.Unix(0, 0))
	check(t, err)

	root := t.TempDir()
	write(t, root+"/files.tar", string(archive))
	tool(t, "tar", "-xf", root+"/files.tar", "-C", root)
	loader, libraries, err := dependencies([]byte(read(t, root+"/usr/bin/bash")))
	check(t, err)
	for _, name := range []string{loader, filepath.Join(libraryDirs[arch], libraries[0])} {
		f, err := elf.Open(filepath.Join(root, name))
		check(t, err)
		if f.Close(); f.Machine != machine {
			t.Errorf("%s is for %s", name, f.Machine)
		}
	}
}

func TestDistWithoutApt(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	a := artifacts{}
	check(t, a.addImages(source{root: checkout.root, temp: t.TempDir()}, build{platform: platform{"linux", "amd64"}, version: "1"}))
	if len(a) != 1 || a["sluice_1_linux_amd64.oci.tar"] == nil {
		t.Errorf("got %d files, want the production image alone", len(a))
	}
}

// BenchmarkFirstRecord starts the development image as Testcontainers for Java does, with its script already in place.
// The times run from the start of the container's command, so they leave out the engine's own work. The record's time
// includes the start of kcat and the creation of its topic.
func BenchmarkFirstRecord(b *testing.B) {
	f := readForms(b, "testcontainers.yaml")[0]
	f.Service.Files = map[string]string{f.ScriptPath: f.Script}
	e := newEngine(b)
	e.publish(f.Ports[0])

	var ready, stored time.Duration
	var resident int
	for b.Loop() {
		c := e.run(f.Service)
		started := c.awaitLog("container started")
		ready += c.awaitLog(f.WaitsFor).Sub(started)
		c.produce("localhost:" + strings.Split(f.Ports[0], ":")[0] + " -X linger.ms=0")
		stored += time.Since(started)

		resident += c.peakResident()
		c.kill()
	}

	b.ReportMetric(0, "ns/op")
	b.ReportMetric(ready.Seconds()*1000/float64(b.N), "ms/ready")
	b.ReportMetric(stored.Seconds()*1000/float64(b.N), "ms/record")
	b.ReportMetric(float64(resident)/1e6/float64(b.N), "MB")
}

// peakResident returns the sum of the highest resident sizes of the container's processes, in bytes.
func (c *container) peakResident() (sum int) {
	names, err := filepath.Glob(fmt.Sprintf("/proc/%d/root/proc/[0-9]*/status", c.process.Pid))
	check(c.t, err)
	for _, name := range names {
		status, _ := os.ReadFile(name) // The process may have ended.
		if m := regexp.MustCompile(`VmHWM:\s*(\d+) kB`).FindSubmatch(status); m != nil {
			kib, _ := strconv.Atoi(string(m[1]))
			sum += kib << 10
		}
	}
	return sum
}
