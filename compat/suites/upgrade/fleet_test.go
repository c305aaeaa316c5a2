package upgrade

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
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

func (f *fleet) wantBlocked(reason string) {
	f.T.Helper()
	if got := f.upgrade(); got.exit != 4 || got.Upgraded || !strings.Contains(got.stderr, reason) {
		f.T.Fatalf("cluster upgrade: %+v, want exit status 4 and %q", got, reason)
	}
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

// joiner creates a broker with an empty directory that joins through seed.
func joiner(t *testing.T, id int, binary string, seed *cluster.Broker) *cluster.Broker {
	return cluster.New(t, cluster.Options{Binary: binary, ReadyWithin: site.Patience, Overrides: []string{
		fmt.Sprint("node.id=", id), "sluice.peer.listener=" + cluster.FreeAddress(t), "sluice.seeds=" + seed.Peer(),
		"sluice.http.listeners=",
	}})
}

// runWith runs a command of another release against the fleet.
func (f *fleet) runWith(binary string, args ...string) {
	f.T.Helper()
	if out, err := exec.CommandContext(f.T.Context(), binary, append(args, "-b", f.Servers())...).CombinedOutput(); err != nil {
		f.T.Fatalf("%v: %v\n%s", args, err, out)
	}
}

// wantRollbackRejected checks that the previous release exits on a finalized data directory and changes
// no file. It then starts the current release again.
func (f *fleet) wantRollbackRejected(b *cluster.Broker, previous string) {
	f.T.Helper()
	f.awaitHTTP(b, "/api/v1/safe-to-restart")
	f.Must(b.Stop())
	before := digests(f.T, b.DataDir())
	b.SetBinary(previous)
	wantExit(f.T, b, "written by a newer release")
	if after := digests(f.T, b.DataDir()); !maps.Equal(before, after) {
		f.T.Fatalf("the previous release changed the data directory:\n%v\n%v", before, after)
	}
	b.SetBinary(cluster.Binary(f.T))
	b.Restart()
	f.awaitHTTP(b, "/readyz")
	f.wantLevel(newest)
}

func digests(t testing.TB, dir string) map[string]string {
	t.Helper()
	sums := map[string]string{}
	site.Must(t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || entry.Name() == "LOCK" {
			return err
		}
		content, err := os.ReadFile(path)
		sums[path[len(dir):]] = fmt.Sprintf("%.4x", sha256.Sum256(content))
		return err
	}))
	return sums
}
