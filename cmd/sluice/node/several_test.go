package node

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/isolate"
)

// fromFile starts a broker as `sluice serve FILE` does. What it logs is kept.
func fromFile(ctx context.Context, t *testing.T, dir, file string, log io.Writer) (*Node, error) {
	t.Helper()
	values, err := config.ParseProperties(strings.NewReader(file))
	if err != nil {
		t.Fatal(err)
	}
	if values["sluice.http.listeners"] == "" {
		values["sluice.http.listeners"] = "127.0.0.1:0" // others run tests on this machine
	}
	logger := slog.New(slog.NewTextHandler(log, nil))
	static, warnings, err := config.NewStatic(config.Layer{Name: "server.properties", Values: values})
	for _, w := range warnings {
		logger.Warn(w.Text)
	}
	if err != nil {
		return nil, err
	}
	return Start(ctx, Options{Static: static, Dir: dir, Logger: logger, Machine: Machine{Network: testNetwork}})
}

// fromFiles starts one broker for each file, all at once, as founders must be.
func fromFiles(t *testing.T, files []string) ([]*Node, []*output) {
	t.Helper()
	nodes, logs := make([]*Node, len(files)), make([]*output, len(files))
	errs := make([]error, len(files))
	ctx, cancel := context.WithTimeout(t.Context(), 60*time.Second)
	defer cancel()
	var all sync.WaitGroup
	for i, file := range files {
		logs[i] = &output{}
		dir := t.TempDir()
		all.Go(func() {
			if nodes[i], errs[i] = fromFile(ctx, t, dir, file, logs[i]); errs[i] != nil {
				cancel()
			}
		})
	}
	all.Wait()
	t.Cleanup(func() {
		for _, n := range nodes {
			if n != nil {
				all.Go(func() { stop(t, n) })
			}
		}
		all.Wait()
	})
	for i, err := range errs {
		if err != nil {
			t.Fatalf("broker %d: %v\n%s", i+1, err, logs[i])
		}
	}
	return nodes, logs
}

// replicate makes a topic on all brokers and writes to it.
func replicate(t *testing.T, nodes []*Node) {
	t.Helper()
	cl := client(t, nodes)
	defer cl.Close()
	adm := kadm.NewClient(cl)
	if _, err := adm.CreateTopic(t.Context(), 3, int16(len(nodes)), nil, "t"); err != nil {
		t.Fatal(err)
	}
	m, err := adm.BrokerMetadata(t.Context())
	if err != nil || len(m.Brokers) != len(nodes) {
		t.Fatalf("brokers %v, %v", m.Brokers, err)
	}
	produce(t, nodes)
}

// produce writes a record that a majority must have.
func produce(t *testing.T, nodes []*Node) {
	t.Helper()
	cl := client(t, nodes)
	defer cl.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	if err := cl.ProduceSync(ctx, kgo.StringRecord("x")).FirstErr(); err != nil {
		t.Fatal(err)
	}
}

func client(t *testing.T, nodes []*Node) *kgo.Client {
	t.Helper()
	cl, err := kgo.NewClient(kafkaDialer(), kgo.SeedBrokers(nodes[0].Addrs()["PLAINTEXT"].String()), kgo.DefaultProduceTopic("t"))
	if err != nil {
		t.Fatal(err)
	}
	return cl
}

// kafkaFile is config/server.properties of Apache Kafka 4.4, its comments left out, for one broker of three:
// node id, controllers, client port and controller port are its own.
const kafkaFile = `
process.roles=broker,controller
node.id=%[1]d
%[2]s
listeners=PLAINTEXT://:%[3]d,CONTROLLER://:%[4]d
inter.broker.listener.name=PLAINTEXT
advertised.listeners=PLAINTEXT://%[5]s:%[3]d,CONTROLLER://%[5]s:%[4]d
controller.listener.names=CONTROLLER
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL
num.network.threads=3
num.io.threads=8
socket.send.buffer.bytes=102400
socket.receive.buffer.bytes=102400
socket.request.max.bytes=104857600
log.dirs=/tmp/kraft-combined-logs
num.partitions=1
num.recovery.threads.per.data.dir=1
offsets.topic.replication.factor=1
share.coordinator.state.topic.replication.factor=1
share.coordinator.state.topic.min.isr=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
log.retention.hours=168
log.segment.bytes=1073741824
log.retention.check.interval.ms=300000
`

// kafkaFiles are those of three brokers at host; key is where they name each other.
func kafkaFiles(t *testing.T, host, key string) []string {
	free := freePorts(t, 6)
	var seeds []string
	for i := range 3 {
		seed := fmt.Sprintf("%s:%d", host, free[3+i])
		if key == "controller.quorum.voters" {
			seed = fmt.Sprintf("%d@%s", i+1, seed)
		}
		seeds = append(seeds, seed)
	}
	var files []string
	for i := range 3 {
		files = append(files, fmt.Sprintf(kafkaFile, i+1, key+"="+strings.Join(seeds, ","), free[i], free[3+i], host))
	}
	return files
}

// TestKafkaFiles starts three brokers from three of Kafka's own files: on one machine with nothing else, where
// others could reach them with a secret and not without.
func TestKafkaFiles(t *testing.T) {
	t.Parallel() // it waits, mostly
	t.Run("voters", func(t *testing.T) {
		isolated(t, func(t *testing.T) {
			nodes, _ := fromFiles(t, kafkaFiles(t, "localhost", "controller.quorum.voters"))
			replicate(t, nodes)
			for i, n := range nodes {
				if id := n.controller.NodeID(); int(id) != i+1 {
					t.Errorf("broker %d has the number %d", i+1, id)
				}
				if host, _, _ := net.SplitHostPort(n.cluster.tcp.Addr().String()); host != "127.0.0.1" {
					t.Errorf("without a secret it listens for others on %s", host)
				}
			}
		})
	})
	t.Run("bootstrap servers", func(t *testing.T) {
		host := ownAddress(t)
		files := kafkaFiles(t, host, "controller.quorum.bootstrap.servers")
		var log bytes.Buffer
		_, err := fromFile(t.Context(), t, t.TempDir(), files[0], &log)
		if err == nil || !strings.Contains(err.Error(), "set sluice.peer.secret.file to a file with the same secret") {
			t.Fatalf("without a secret: %v", err)
		}
		secret := secretFile(t, "three brokers' secret")
		for i := range files {
			files[i] += "sluice.peer.secret.file=" + secret + "\n"
		}
		nodes, logs := fromFiles(t, files)
		replicate(t, nodes)
		if s := logs[0].String(); strings.Contains(s, "level=ERROR") {
			t.Error(s)
		}
	})
}

// ownAddress is an address of this machine that others could reach.
func ownAddress(t *testing.T) string {
	t.Helper()
	all, err := net.InterfaceAddrs()
	if err != nil {
		t.Fatal(err)
	}
	for _, a := range all {
		if n, ok := a.(*net.IPNet); ok && n.IP.To4() != nil && !n.IP.IsLoopback() && !n.IP.IsLinkLocalUnicast() {
			return n.IP.String()
		}
	}
	isolate.SkipUnlessRequired(t, "this machine has no address but loopback")
	return ""
}

func secretFile(t *testing.T, secret string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(name, []byte(secret+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}
