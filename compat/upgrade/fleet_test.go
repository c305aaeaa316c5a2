package upgrade

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/cluster"
	"github.com/sluicelog/sluice/compat/internal/site"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

func TestMain(m *testing.M) { os.Exit(cluster.Main(m)) }

var newest = int(feature.Newest())

// fleet is a cluster, or a single broker, whose binaries a test replaces.
type fleet struct{ *site.Site }

// startFleet starts one broker for each binary.
func startFleet(t *testing.T, binaries ...string) *fleet {
	t.Helper()
	o := cluster.Options{Overrides: []string{
		fmt.Sprint("default.replication.factor=", len(binaries)), "offsets.topic.num.partitions=3",
		"transaction.state.log.num.partitions=3", "transaction.two.phase.commit.enable=true",
		"group.initial.rebalance.delay.ms=0",
		"metadata.log.max.record.bytes.between.snapshots=2048", // each release loads the other's snapshots
	}}
	if len(binaries) == 1 {
		o.Overrides = append(o.Overrides, "sluice.http.listeners=")
	}
	f := &fleet{site.New(t, len(binaries), o)}
	f.ClientOpts = []kgo.Opt{kgo.MetadataMinAge(100 * time.Millisecond), kgo.FetchMaxWait(200 * time.Millisecond)}
	for i, b := range f.Brokers {
		b.SetBinary(binaries[i])
	}
	f.startAll()
	return f
}

func (f *fleet) startAll() {
	f.T.Helper()
	f.Start()
	for _, b := range f.Brokers {
		f.awaitHTTP(b, "/readyz")
	}
}

func (f *fleet) awaitHTTP(b *cluster.Broker, path string) {
	f.T.Helper()
	if len(f.Brokers) > 1 {
		f.Responds(b.HTTP(), path, http.StatusOK, "")
	}
}

// replace restarts a broker with another binary, following docs/operate/upgrade.md. With crash it uses SIGKILL,
// so that the next binary runs recovery on the previous binary's files.
func (f *fleet) replace(b *cluster.Broker, binary string, crash bool) {
	f.T.Helper()
	f.awaitHTTP(b, "/api/v1/safe-to-restart")
	if crash {
		b.Kill()
	}
	b.SetBinary(binary)
	b.Restart()
	f.awaitHTTP(b, "/readyz")
}

// createTopic creates a topic with settings given as key=value.
func (f *fleet) createTopic(name string, partitions int32, settings ...string) error {
	configs := map[string]*string{}
	for _, s := range settings {
		key, value, _ := strings.Cut(s, "=")
		configs[key] = &value
	}
	resp, err := kadm.NewClient(f.Connect()).CreateTopic(f.T.Context(), partitions, -1, configs, name)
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
	f.T.Helper()
	r := f.Exec("", append([]string{"cluster", "upgrade", "-o", "json", "-b", f.Servers()}, flags...)...)
	result := upgradeResult{exit: r.Status, stderr: r.Stderr}
	if r.Stdout != "" {
		f.Must(json.Unmarshal([]byte(r.Stdout), &result))
	}
	return result
}

func (f *fleet) wantBlocked(reason string) {
	f.T.Helper()
	if got := f.upgrade(); got.exit != 4 || got.Finalized > 1 || !strings.Contains(got.stderr, reason) {
		f.T.Fatalf("cluster upgrade: %+v, want exit status 4 and %q", got, reason)
	}
}

// wantLevel waits until no broker blocks an upgrade, and checks the finalized level.
func (f *fleet) wantLevel(level int) {
	f.T.Helper()
	var got upgradeResult
	f.Eventually(func() error {
		if got = f.upgrade("--dry-run"); got.exit != 0 {
			return errors.New(got.stderr)
		}
		return nil
	})
	if got.Finalized != level || got.Upgraded {
		f.T.Fatalf("cluster upgrade --dry-run: %+v, want level %d", got, level)
	}
}

// finalize raises the level from 1 to the newest, and checks that this is what enables a level 2 setting.
func (f *fleet) finalize() {
	f.T.Helper()
	const setting = "sluice.compression.validate=false"
	f.wantLevel(1)
	if err := f.createTopic("gated", 1, setting); err == nil || !strings.Contains(err.Error(), "sluice cluster upgrade") {
		f.T.Fatalf("a level 2 setting at level 1: %v", err)
	}
	if got := f.upgrade(); got.exit != 0 || got.Finalized != newest || !got.Upgraded {
		f.T.Fatalf("cluster upgrade: %+v", got)
	}
	f.Must(f.createTopic("gated", 1, setting))
}

// wantExit starts a broker and expects it to exit with an error whose last line contains reason.
func wantExit(t testing.TB, b *cluster.Broker, reason string) {
	t.Helper()
	err := b.TryRestart()
	out := b.Output()
	last := out[strings.LastIndexByte(out, '\n')+1:]
	if !errors.As(err, new(*exec.ExitError)) || !strings.Contains(last, reason) {
		t.Fatalf("start: %v, last line %q; want an exit with %q", err, last, reason)
	}
}
