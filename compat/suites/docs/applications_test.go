//go:build kafka && linux

package docs

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	"github.com/twmb/franz-go/pkg/sr"
)

const (
	// secretText is in every record and schema.
	secretText = "confidential-4711"

	// distinctJobs is counted once for each job, which can be delivered several times.
	distinctJobs = "distinct jobs"

	openServers    = "localhost:19092,localhost:19192,localhost:19292"
	securedServers = "localhost:19095,localhost:19195,localhost:19295"
	orderSchema    = `{"type":"record","name":"Order","fields":[{"name":"note","type":"string"}]}`
)

// users names the applications, each of which has a user of that name.
var users = []string{"payments", "totals", "clicks", "orders", "worker", "schemas"}

// applications runs six clients. Any error that reaches one of them fails the test.
type applications struct {
	t        *testing.T
	dir      string
	starters map[string]func(name string, login bool) (stop func())
	running  map[string]func()
	readers  sync.WaitGroup

	mu     sync.Mutex
	counts map[string]int // by line of output, such as "done orders"
}

func newApplications(t *testing.T, dir string) *applications {
	a := &applications{t: t, dir: dir, running: map[string]func(){}, counts: map[string]int{}}
	t.Cleanup(a.readers.Wait)
	sources, err := filepath.Abs("../clients/securing")
	a.must(err)

	java := a.remote(a.javaSettings, "java", "-Xmx256M", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Dkafka.log.level=WARN",
		"-Dlog4j2.configurationFile="+sources+"/../../../rigs/kafka/log4j2.yaml", "-cp", os.Getenv("SLUICE_KAFKA_JARS"), sources+"/Applications.java", secretText)
	a.starters = map[string]func(string, bool) func(){
		"payments": java, "totals": java, "orders": a.orders, "worker": a.worker, "schemas": a.schemas,
		"clicks": a.remote(a.librdkafkaSettings, os.Getenv("SLUICE_PYTHON"), sources+"/clicks.py", secretText),
	}
	return a
}

func (a *applications) must(err error) {
	a.t.Helper()
	if err != nil {
		a.t.Fatal(err)
	}
}

func (a *applications) read(name string) string {
	text, err := os.ReadFile(filepath.Join(a.dir, name))
	a.must(err)
	return strings.TrimSpace(string(text))
}

func (a *applications) write(name, text string) string {
	a.must(os.WriteFile(filepath.Join(a.dir, name), []byte(text), 0o600))
	return name
}

func (a *applications) report(line string) {
	if strings.HasPrefix(line, "failed ") {
		a.t.Error(line)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.counts[line]++
	if strings.HasPrefix(line, "job ") && a.counts[line] == 1 {
		a.counts[distinctJobs]++
	}
}

func (a *applications) count(line string) int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.counts[line]
}

// await waits until the line has been reported that often.
func (a *applications) await(line string, times int) {
	a.t.Helper()
	for deadline := time.Now().Add(2 * time.Minute); a.count(line) < times; time.Sleep(50 * time.Millisecond) {
		if a.t.Failed() || time.Now().After(deadline) {
			a.t.Fatalf("gave up waiting for %q", line)
		}
	}
}

// awaitWork waits until each of the applications has done more work.
func (a *applications) awaitWork(names ...string) {
	a.t.Helper()
	wanted := map[string]int{}
	for _, name := range names {
		wanted["done "+name] = a.count("done "+name) + 5
	}
	for line, times := range wanted {
		a.await(line, times)
	}
}

// restart starts applications, each once its previous instance has stopped.
func (a *applications) restart(login bool, names ...string) {
	for _, name := range names {
		a.stop(name)
		a.running[name] = a.starters[name](name, login)
	}
	a.awaitWork(names...)
}

func (a *applications) stop(name string) {
	if stop := a.running[name]; stop != nil {
		stop()
		delete(a.running, name)
	}
}

// spawn starts a program that reports on its standard output. The channel is closed when it has exited.
func (a *applications) spawn(args ...string) (*exec.Cmd, io.Writer, <-chan struct{}) {
	cmd := exec.CommandContext(a.t.Context(), args[0], args[1:]...)
	cmd.Dir = a.dir
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	var log strings.Builder
	cmd.Stderr = &log
	input, err := cmd.StdinPipe()
	a.must(err)
	output, err := cmd.StdoutPipe()
	a.must(err)
	a.must(cmd.Start())

	exited := make(chan struct{})
	a.readers.Go(func() {
		defer close(exited)
		for lines := bufio.NewScanner(output); lines.Scan(); {
			a.report(lines.Text())
		}
		if err := cmd.Wait(); err != nil && a.t.Context().Err() == nil {
			a.t.Errorf("%s: %v", cmd, err)
		}
		if a.t.Failed() {
			a.t.Logf("%s:\n%s", cmd, &log)
		}
	})
	return cmd, input, exited
}

// remote returns the starter of the applications in a program of compat/suites/clients/securing.
func (a *applications) remote(settings func(string, bool) string, args ...string) func(string, bool) func() {
	_, input, _ := a.spawn(args...)
	send := func(words ...any) {
		_, err := fmt.Fprintln(input, words...)
		a.must(err)
	}

	return func(name string, login bool) func() {
		stops := a.count("stopped " + name)
		send("start", name, settings(name, login))
		return func() {
			send("stop", name)
			a.await("stopped "+name, stops+1)
		}
	}
}

// javaSettings returns the name of a file. The guide has written those with a login.
func (a *applications) javaSettings(name string, login bool) string {
	if login {
		return name + ".properties"
	}
	return a.write("anonymous.properties", "bootstrap.servers="+openServers)
}

func (a *applications) librdkafkaSettings(name string, login bool) string {
	if !login {
		return a.write(name+".conf", "bootstrap.servers="+openServers)
	}
	return a.write(name+".conf", "bootstrap.servers="+securedServers+"\nsecurity.protocol=SASL_SSL\nssl.ca.location=ca.crt\n"+
		"sasl.mechanism=SCRAM-SHA-256\nsasl.username="+name+"\nsasl.password="+a.read(name+".password"))
}

func (a *applications) tls() *tls.Config {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(a.read("ca.crt")))
	return &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}
}

// repeat runs a unit of work five times a second. Stopping waits for the current one.
func (a *applications) repeat(name string, work func(context.Context) error) (stop func()) {
	stopping, cancel := context.WithCancel(a.t.Context())
	stopped := make(chan struct{})
	a.readers.Go(func() {
		defer close(stopped)
		for ; stopping.Err() == nil; time.Sleep(200 * time.Millisecond) {
			if err := work(a.t.Context()); err == nil {
				a.report("done " + name)
			} else if a.t.Context().Err() == nil {
				a.report(fmt.Sprint("failed ", name, " ", err))
			}
		}
	})
	return func() {
		cancel()
		<-stopped
	}
}

// orders writes an order and a job with franz-go, and reads the order in a group.
func (a *applications) orders(name string, login bool) func() {
	options := []kgo.Opt{kgo.SeedBrokers(strings.Split(openServers, ",")...)}
	if login {
		options = []kgo.Opt{
			kgo.SeedBrokers(strings.Split(securedServers, ",")...), kgo.DialTLSConfig(a.tls()),
			kgo.SASL(scram.Auth{User: name, Pass: a.read(name + ".password")}.AsSha256Mechanism()),
		}
	}
	client, err := kgo.NewClient(append(options, kgo.ConsumerGroup("orders"), kgo.ConsumeTopics("orders"))...)
	a.must(err)
	a.t.Cleanup(client.Close)

	// The job has the first schema of the registry. Avro writes twice the length before a string.
	job := append([]byte{0, 0, 0, 0, 1, byte(2 * len(secretText))}, secretText...)
	stop := a.repeat(name, func(ctx context.Context) error {
		sent := client.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: []byte(secretText)}, &kgo.Record{Topic: "jobs", Value: job})
		if err := sent.FirstErr(); err != nil {
			return err
		}
		for {
			fetches := client.PollFetches(ctx)
			// The client reports a broker's restart in this way, and joins the group again.
			var session *kgo.ErrGroupSession
			if err := fetches.Err(); !errors.As(err, &session) {
				return err
			}
		}
	})
	return func() {
		stop()
		client.Close()
	}
}

// worker finds the schema of its jobs in the registry that the brokers report.
func (a *applications) worker(name string, login bool) func() {
	cmd, _, exited := a.spawn("sluice", "queue", "work", "jobs", "--concurrency=4", "--command-config", a.javaSettings(name, login),
		"--", "sh", "-c", `grep -q '"note": *"`+secretText+`"' || echo failed worker: the job is not decoded
		echo job $SLUICE_JOB_PARTITION $SLUICE_JOB_OFFSET; echo done worker`)
	return func() {
		a.must(cmd.Process.Signal(syscall.SIGTERM))
		<-exited
	}
}

func (a *applications) registry(name string, login bool) *sr.Client {
	options := []sr.ClientOpt{sr.URLs("http://localhost:19096", "http://localhost:19196", "http://localhost:19296")}
	if login {
		options = []sr.ClientOpt{
			sr.URLs("https://localhost:19097", "https://localhost:19197", "https://localhost:19297"),
			sr.DialTLSConfig(a.tls()), sr.BasicAuth(name, a.read(name+".password")),
		}
	}
	client, err := sr.NewClient(options...)
	a.must(err)
	return client
}

// schemas registers a schema and reads it. Like Confluent's clients, it repeats a request while the registry is unavailable.
func (a *applications) schemas(name string, login bool) func() {
	client := a.registry(name, login)
	schema := sr.Schema{Schema: `{"type":"record","name":"Invoice","doc":"` + secretText + `","fields":[]}`}
	return a.repeat(name, func(ctx context.Context) (err error) {
		for deadline := time.Now().Add(30 * time.Second); time.Now().Before(deadline) && ctx.Err() == nil; time.Sleep(200 * time.Millisecond) {
			_, err = client.CreateSchema(ctx, "invoices-value", schema)
			var response *sr.ResponseError
			if err == nil || (errors.As(err, &response) && response.StatusCode < http.StatusInternalServerError) {
				break
			}
		}
		return err
	})
}
