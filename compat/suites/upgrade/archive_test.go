package upgrade

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// endings are the ways in which the brokers of an archive ended.
var endings = []string{"stopped", "killed"}

// archive names the files of a cluster of three and of a single broker, with a bucket each, as one release left them.
type archive struct {
	commit  string
	release int // n of release 0.n
	ending  string
}

func archives(t *testing.T) (all []archive) {
	for i, commit := range released(t) {
		for _, ending := range endings {
			all = append(all, archive{commit, i + 1, ending})
		}
	}
	return all
}

func (a archive) name() string { return a.commit + "-" + a.ending }

func (a archive) path() string { return filepath.Join("testdata", a.name()+".tar.zst") }

// TestArchives opens the data of every release.
func TestArchives(t *testing.T) {
	t.Parallel()
	for _, a := range archives(t) {
		t.Run(a.name(), func(t *testing.T) {
			t.Parallel()
			a.verify(t, a.path())
		})
	}
}

// verify starts the current binary on an archive, checks the contents before and after the upgrade, and continues each
// kind of work.
func (a archive) verify(t *testing.T, path string) {
	dir := unpack(t, path)
	text, err := os.ReadFile(filepath.Join(dir, "level"))
	site.Must(t, err)
	level, err := strconv.Atoi(string(text))
	site.Must(t, err)
	all := a.start(t, dir, cluster.Binary(t))
	for _, d := range all {
		d.each("check", func(k kind) { k.check(d) })
		if d.finalizeFrom(level); level < newest {
			d.each("check after the upgrade", func(k kind) { k.check(d) })
		}
		d.each("resume", func(k kind) { k.resume(d) })
	}
	for _, d := range all {
		for _, b := range d.Brokers {
			b.Kill()
		}
	}
	if a.release >= firstWithBucket {
		restoreBackup(t, filepath.Join(unpack(t, path), "single", "bucket"))
	}
}

// deployment is the cluster or the single broker of an archive.
type deployment struct {
	*fleet
	release int
	binary  string // of the brokers
	bucket  string
	source  *deployment // of the mirror; nil for the single broker
}

// start starts the single broker and the cluster on the files in dir. The metadata has the brokers' addresses, so each
// archive has fixed loopback addresses of its own. A lock keeps other test processes off them.
func (a archive) start(t *testing.T, dir, binary string) []*deployment {
	network := fmt.Sprintf("127.%d.%d.", 100+a.release, slices.Index(endings, a.ending))
	lock, err := os.OpenFile(filepath.Join(os.TempDir(), "sluice-"+network+"lock"), os.O_CREATE|os.O_RDONLY, 0o644)
	site.Must(t, err)
	t.Cleanup(func() { site.Must(t, lock.Close()) })
	site.Must(t, syscall.Flock(int(lock.Fd()), syscall.LOCK_EX))
	single := a.deploy(t, filepath.Join(dir, "single"), binary, network+"9")
	three := a.deploy(t, filepath.Join(dir, "cluster"), binary, network+"1", network+"2", network+"3")
	three.source = single
	return []*deployment{single, three}
}

const plainPort, saslPort, peerPort, registryPort = ":7092", ":7093", ":7094", ":7081"

func (a archive) deploy(t *testing.T, dir, binary string, hosts ...string) *deployment {
	d := &deployment{fleet: &fleet{site.Of(t)}, release: a.release, binary: binary, bucket: filepath.Join(dir, "bucket")}
	d.ClientOpts = []kgo.Opt{kgo.RecordPartitioner(kgo.ManualPartitioner())}
	d.Must(os.MkdirAll(d.bucket, 0o700))
	for i, host := range hosts {
		o := cluster.Options{
			Binary: binary, Dir: filepath.Join(dir, fmt.Sprint(i+1)), Address: host + plainPort, ReadyWithin: site.Patience,
			Overrides: append(archiveSettings(a.release, host, d.bucket), fmt.Sprint("node.id=", i+1), fmt.Sprint("default.replication.factor=", len(hosts))),
		}
		if len(hosts) > 1 {
			o.Overrides = append(o.Overrides, "sluice.peer.listener="+host+peerPort, "sluice.seeds="+strings.Join(hosts, peerPort+",")+peerPort)
		}
		if len(hosts) > 1 && a.release >= 2 { // SASL requires it
			secret := filepath.Join(t.TempDir(), "secret")
			d.Must(os.WriteFile(secret, []byte("the secret of the archives"), 0o600))
			o.Overrides = append(o.Overrides, "sluice.peer.secret.file="+secret)
		}
		d.Must(os.MkdirAll(o.Dir, 0o700))
		d.Brokers = append(d.Brokers, cluster.New(t, o))
	}
	d.Start()
	d.Healthy()
	return d
}

// commonSettings let nothing that a test reads expire, however old the archive is. The checks for expiry run often, so
// that a mistake in that fails every run.
var commonSettings = []string{
	"log.retention.ms=-1", "offsets.retention.minutes=" + fmt.Sprint(centuryMs/60_000), "log.cleaner.delete.retention.ms=" + fmt.Sprint(centuryMs),
	"log.retention.check.interval.ms=200", "offsets.retention.check.interval.ms=200", "log.cleaner.backoff.ms=200",
	"log.segment.bytes=1048576", "log.segment.delete.delay.ms=0", "log.cleaner.dedupe.buffer.size=4000000",
	"offsets.topic.num.partitions=2", "transaction.state.log.num.partitions=2", "transaction.two.phase.commit.enable=true",
	"group.initial.rebalance.delay.ms=0", "metadata.log.max.record.bytes.between.snapshots=4096", "sluice.http.listeners=",
}

// archiveSettings adds the settings of the features that a release has.
func archiveSettings(release int, host, bucket string) []string {
	settings := slices.Clone(commonSettings)
	if release >= 2 {
		settings = append(settings, "listeners=PLAINTEXT://"+host+plainPort+",SASL_PLAINTEXT://"+host+saslPort,
			"sasl.enabled.mechanisms=SCRAM-SHA-256", "super.users=User:ANONYMOUS",
			"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "delegation.token.secret.key=archive",
			"delegation.token.max.lifetime.ms="+fmt.Sprint(centuryMs), "delegation.token.expiry.time.ms="+fmt.Sprint(centuryMs),
			"share.coordinator.state.topic.num.partitions=1", "group.share.min.heartbeat.interval.ms=300", "group.share.heartbeat.interval.ms=300")
	}
	if release >= firstWithBucket {
		settings = append(settings, "sluice.schema.registry.listeners="+host+registryPort, "sluice.http.allow.anonymous=true")
		settings = append(settings, bucketSettings(bucket)...)
	}
	if release >= firstWithCompressedWAL {
		settings = append(settings, "sluice.wal.compression=always")
	}
	if release >= firstWithCaches {
		settings = append(settings, "sluice.scrub.interval.ms=2000")
	}
	if release >= firstWithZones {
		settings = append(settings, "broker.rack="+rackOf(host))
	}
	if release >= firstWithTopicRestore {
		settings = append(settings, registeredDefault)
	}
	return settings
}

const centuryMs int64 = 100 * 365 * 24 * 3600 * 1000

// each takes a step for each kind of state that the deployment has.
func (d *deployment) each(step string, take func(kind)) {
	for _, k := range kinds {
		if k.since <= d.release && (d.source != nil || !k.onlyCluster) {
			d.T.Logf("%d brokers, %s: %s", len(d.Brokers), k.name, step)
			take(k)
		}
	}
}

// unpack extracts an archive into a new directory, with the modification times of its files.
func unpack(t *testing.T, path string) string {
	t.Helper()
	file, err := os.Open(path)
	if err != nil {
		t.Fatalf("each release needs archives, which `make archives` writes: %v", err)
	}
	defer file.Close()
	stream, err := zstd.NewReader(file, zstd.WithDecoderConcurrency(1))
	site.Must(t, err)
	defer stream.Close()
	root, err := os.OpenRoot(t.TempDir())
	site.Must(t, err)
	defer root.Close()
	for entries := tar.NewReader(stream); ; {
		entry, err := entries.Next()
		if errors.Is(err, io.EOF) {
			return root.Name()
		}
		site.Must(t, err)
		if entry.Typeflag == tar.TypeDir {
			site.Must(t, root.MkdirAll(entry.Name, 0o700))
			continue
		}
		out, err := root.Create(entry.Name)
		site.Must(t, err)
		_, err = io.Copy(out, entries)
		site.Must(t, errors.Join(err, out.Close(), root.Chtimes(entry.Name, entry.ModTime, entry.ModTime)))
	}
}
