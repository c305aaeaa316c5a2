package upgrade

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/cluster"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

func TestMain(m *testing.M) { os.Exit(cluster.Main(m)) }

// patience bounds every wait. It is generous because the machine may be busy.
const patience = 90 * time.Second

var newest = int(feature.Newest())

// fleet is a cluster, or a single broker, whose binaries a test replaces.
type fleet struct {
	t       *testing.T
	brokers []*cluster.Broker
}

// startFleet starts one broker for each binary.
func startFleet(t *testing.T, binaries ...string) *fleet {
	t.Helper()
	o := cluster.Options{ReadyWithin: patience, Overrides: []string{
		fmt.Sprint("default.replication.factor=", len(binaries)), "offsets.topic.num.partitions=3",
		"transaction.state.log.num.partitions=3", "transaction.two.phase.commit.enable=true",
		"group.initial.rebalance.delay.ms=0",
		"metadata.log.max.record.bytes.between.snapshots=2048", // each release loads the other's snapshots
	}}
	f := &fleet{t: t}
	if len(binaries) == 1 {
		o.Overrides = append(o.Overrides, "sluice.http.listeners=")
		f.brokers = append(f.brokers, cluster.New(t, o))
	} else {
		f.brokers = cluster.NewSeveral(t, len(binaries), o)
	}
	for i, b := range f.brokers {
		b.SetBinary(binaries[i])
	}
	f.startAll()
	return f
}

func (f *fleet) startAll() {
	f.t.Helper()
	cluster.StartAll(f.t, f.brokers)
	for _, b := range f.brokers {
		f.awaitHTTP(b, "/readyz")
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// eventually retries check until it returns nil.
func eventually(t *testing.T, check func() error) {
	t.Helper()
	err := check()
	for deadline := time.Now().Add(patience); err != nil && time.Now().Before(deadline); err = check() {
		time.Sleep(50 * time.Millisecond)
	}
	must(t, err)
}

func httpOK(b *cluster.Broker, path string) error {
	resp, err := (&http.Client{Timeout: 5 * time.Second}).Get("http://" + b.HTTP() + path)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s: %s", path, resp.Status, body)
	}
	return err
}

func (f *fleet) awaitHTTP(b *cluster.Broker, path string) {
	f.t.Helper()
	if len(f.brokers) > 1 {
		eventually(f.t, func() error { return httpOK(b, path) })
	}
}

// replace restarts a broker with another binary, following docs/upgrades.md. With crash it uses SIGKILL,
// so that the next binary runs recovery on the previous binary's files.
func (f *fleet) replace(b *cluster.Broker, binary string, crash bool) {
	f.t.Helper()
	f.awaitHTTP(b, "/api/v1/safe-to-restart")
	if crash {
		b.Kill()
	}
	b.SetBinary(binary)
	b.Restart()
	f.awaitHTTP(b, "/readyz")
}

func (f *fleet) seeds() []string {
	var seeds []string
	for _, b := range f.brokers {
		seeds = append(seeds, b.Address())
	}
	return seeds
}

func (f *fleet) client(opts ...kgo.Opt) *kgo.Client {
	f.t.Helper()
	cl, err := kgo.NewClient(append(opts, kgo.SeedBrokers(f.seeds()...), kgo.MetadataMinAge(100*time.Millisecond),
		kgo.FetchMaxWait(200*time.Millisecond))...)
	must(f.t, err)
	f.t.Cleanup(cl.Close)
	return cl
}

// createTopic creates a topic with settings given as key=value.
func (f *fleet) createTopic(name string, partitions int32, settings ...string) error {
	configs := map[string]*string{}
	for _, s := range settings {
		key, value, _ := strings.Cut(s, "=")
		configs[key] = &value
	}
	resp, err := kadm.NewClient(f.client()).CreateTopic(f.t.Context(), partitions, -1, configs, name)
	if err != nil {
		return fmt.Errorf("create topic %s: %w: %s", name, err, resp.ErrMessage)
	}
	return nil
}

// upgradeResult is the outcome of `sluice cluster upgrade -o json`.
type upgradeResult struct {
	Finalized int  `json:"finalized_level"`
	Upgraded  bool `json:"upgraded"`
	exit      int
	stderr    string
}

func (f *fleet) upgrade(flags ...string) upgradeResult {
	f.t.Helper()
	command := exec.Command(cluster.Binary(f.t),
		append([]string{"cluster", "upgrade", "-o", "json", "-b", strings.Join(f.seeds(), ",")}, flags...)...)
	var stderr bytes.Buffer
	command.Stderr = &stderr
	out, err := command.Output()
	if !errors.As(err, new(*exec.ExitError)) {
		must(f.t, err)
	}
	result := upgradeResult{exit: command.ProcessState.ExitCode(), stderr: stderr.String()}
	if len(out) > 0 {
		must(f.t, json.Unmarshal(out, &result))
	}
	return result
}

func (f *fleet) wantBlocked(reason string) {
	f.t.Helper()
	if got := f.upgrade(); got.exit != 4 || got.Finalized > 1 || !strings.Contains(got.stderr, reason) {
		f.t.Fatalf("cluster upgrade: %+v, want exit status 4 and %q", got, reason)
	}
}

// wantLevel waits until no broker blocks an upgrade, and checks the finalized level.
func (f *fleet) wantLevel(level int) {
	f.t.Helper()
	var got upgradeResult
	eventually(f.t, func() error {
		if got = f.upgrade("--dry-run"); got.exit != 0 {
			return errors.New(got.stderr)
		}
		return nil
	})
	if got.Finalized != level || got.Upgraded {
		f.t.Fatalf("cluster upgrade --dry-run: %+v, want level %d", got, level)
	}
}

// finalize raises the level from 1 to the newest, and checks that this is what enables a level 2 setting.
func (f *fleet) finalize() {
	f.t.Helper()
	const setting = "sluice.compression.validate=false"
	f.wantLevel(1)
	if err := f.createTopic("gated", 1, setting); err == nil || !strings.Contains(err.Error(), "sluice cluster upgrade") {
		f.t.Fatalf("a level 2 setting at level 1: %v", err)
	}
	if got := f.upgrade(); got.exit != 0 || got.Finalized != newest || !got.Upgraded {
		f.t.Fatalf("cluster upgrade: %+v", got)
	}
	must(f.t, f.createTopic("gated", 1, setting))
}

// wantExit starts a broker and expects it to exit with an error whose last line contains reason.
func wantExit(t *testing.T, b *cluster.Broker, reason string) {
	t.Helper()
	err := b.TryRestart()
	out := b.Output()
	last := out[strings.LastIndexByte(out, '\n')+1:]
	if !errors.As(err, new(*exec.ExitError)) || !strings.Contains(last, reason) {
		t.Fatalf("start: %v, last line %q; want an exit with %q", err, last, reason)
	}
}

func awaitOutput(t *testing.T, b *cluster.Broker, text string) {
	t.Helper()
	eventually(t, func() error {
		if !strings.Contains(b.Output(), text) {
			return fmt.Errorf("the broker has not logged %q", text)
		}
		return nil
	})
}
