package tiering

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/web/admin"
	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/log/remotetest/seaweed"
)

const evicting = "-c remote.storage.enable=true -c segment.bytes=1048576 -c local.retention.bytes=1"

// awaitUploaded waits until a topic of one partition has no pending record.
func (u *uploaded) awaitUploaded() {
	u.T.Helper()
	u.Await(fmt.Sprintf(`%s +0 +\d +\d+ +%d .* 0 B +0s +ok`, u.topic, u.end), "remote status "+u.topic)
}

// TestOperateOnS3OnBinary follows a tiered topic on three brokers and SeaweedFS through an outage and to its deletion.
func TestOperateOnS3OnBinary(t *testing.T) {
	t.Parallel()
	server := seaweed.Start(t)
	r := startOn(t, 3, "", server.Settings("clusters/one")...)
	u := r.newUploaded("orders", evicting)
	u.write(700, 700)
	u.awaitUploaded()
	r.awaitEvicted("orders")
	if start := u.readsToEnd(); start != 0 {
		t.Errorf("the log starts at %d", start)
	}
	r.Await(`checked [1-9]\d* objects? \(.*\) of 1 partition`, "remote verify")
	r.Await(`REMOTE +PENDING +UPLOAD-LAG +UPLOADS\n +0 .* 2\.\d \w+ +0 B +0s +ok`, "topic describe orders")
	r.Responds(r.Brokers[0].HTTP(), "/topics/orders/partitions", 200, "in object storage")
	r.Eventually(func() error {
		metrics := r.GetAll("/metrics")
		for _, f := range admin.Families {
			if strings.Contains(f.Name, "_remote") && !strings.Contains(metrics, "\n"+f.Name) {
				return fmt.Errorf("no broker exports %s", f.Name)
			}
		}
		for _, name := range []string{"copybytes_total", "fetchbytes_total", `logsizebytes\{topic="orders"\}`} {
			if !regexp.MustCompile(`metrics_remote` + name + ` [1-9]`).MatchString(metrics) {
				return fmt.Errorf("%s is zero on all brokers", name)
			}
		}
		return nil
	})

	// While the store hangs, a broker restarts, and the topic is written and read locally.
	resume := server.Pause()
	r.Brokers[0].Kill()
	r.Start(1)
	u.write(1, 700)
	r.Await("^700 ", "consume orders -o 700 -n 1")
	resume()
	u.awaitUploaded()
	r.Await("ownership: owned\nlast backup: 2", "remote status")

	shown := r.Sluice("config get broker 1 -o wide") + r.Sluice("remote status -o json") + r.GetAll("/readyz?verbose") + r.GetAll("/metrics")
	for _, b := range r.Brokers {
		shown += b.Output()
	}
	if !strings.Contains(shown, "sluice.remote.secret.access.key") || strings.Contains(shown, seaweed.Secret) || strings.Contains(shown, seaweed.KeyID) {
		t.Error("the settings are not listed, or a credential is shown")
	}
	r.Sluice("topic delete orders --yes")
	r.Poll("the purge", func() bool {
		return slices.ContainsFunc(r.Brokers, func(b *cluster.Broker) bool { return strings.Contains(b.Output(), "purged the objects") })
	})
}

func TestVerifyFindsEveryBadObject(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := start(t, 3)
		u := r.newUploaded("orders", evicting)
		u.write(1200, 1200)
		u.awaitUploaded()
		m := u.awaitManifest(u.complete)
		r.awaitEvicted("orders")
		r.Must(os.MkdirAll(filepath.Join(r.dir, "topics/stray/0"), 0o700))
		r.Must(os.WriteFile(filepath.Join(r.dir, "topics/stray/0/x"), nil, 0o600))
		r.Await("--topic-id deletes them: stray\nchecked", "remote verify")

		first := filepath.Join(r.dir, u.prefix.DataKey(m.Objects[0].Name))
		fails := func(pattern, line string) {
			t.Helper()
			r.Eventually(func() error { _, err := r.Match(1, pattern, line); return err })
		}
		r.Corrupt(first, 5000)
		fails(`(?s)bad: orders/0, offsets 0 to \d+: .*1 object missing or corrupt`, "remote verify")
		r.Must(os.Remove(first))
		fails(`bad: orders/0, offsets 0 to \d+: .*not found`, "remote verify orders")
		r.Sluice("topic create plain")
		r.Eventually(func() error { _, err := r.Match(3, "not tiered", "remote verify plain"); return err })
	})
}

// TestStatusShowsTheOtherTopics names a missing topic and one that is not tiered between two tiered ones.
func TestStatusShowsTheOtherTopics(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := start(t, 1)
		r.Sluice("topic create invoices -p 1 " + evicting)
		r.Sluice("topic create returns -p 1 " + evicting)
		r.Sluice("topic create plain -p 1")
		rows := regexp.MustCompile(`(?s)invoices +0 .*returns +0 `)
		r.Eventually(func() error {
			got := r.Try("remote status invoices nothing plain returns")
			if got.Status != 3 || !rows.MatchString(got.Stdout) || strings.Count(got.Stdout, "ownership: ") != 1 ||
				!strings.Contains(got.Stderr, `"nothing" does not exist`) || !strings.Contains(got.Stderr, `"plain" is not tiered`) {
				return fmt.Errorf("got %+v", got)
			}
			return nil
		})
	})
}

// TestCopiedDirectoryAndClaim starts a copy of a broker's data directory beside the original.
func TestCopiedDirectoryAndClaim(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		dir, audit := t.TempDir(), filepath.Join(t.TempDir(), "audit.log")
		settings := slices.Concat(fast, []string{
			"sluice.remote.url=file://" + dir, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
			"allow.everyone.if.no.acl.found=true",
		})
		original := site.Start(t, 1, settings...)
		original.Sluice("topic create orders -p 1 " + evicting)
		original.Produce("orders", 0, 10)
		original.Await(`orders +0 +\d +0 +10 `, "remote status")
		original.Stop()
		http := cluster.FreeAddress(t)
		twin := site.New(t, 1, cluster.Options{Overrides: append(settings, "sluice.audit.log.file="+audit, "sluice.http.listeners="+http)})
		twin.Must(os.CopyFS(twin.Path(1), os.DirFS(original.Path(1))))
		original.Start()
		original.Await("ownership: owned", "remote status")
		twin.Start()
		twin.Produce("orders", 10, 15)
		twin.Logs(1, "a copy of this one, owns sluice.remote.url")
		twin.Expect(1, "(?s)object storage on broker .*another cluster.*sluice remote claim", "cluster health")
		twin.Responds(http, "/readyz", 200, "[!] remote_unusable (error): there is a problem of kind") // The cause needs a login.
		claimed := twin.Problem("remote_unusable")
		twin.Holds("orders", 0, 15)
		twin.Expect(0, `(?s)ownership: foreign.*orders +0 +\d +0 +10 `, "remote status")
		twin.Expect(2, "--yes", "remote claim --force") // the original may have replaced the copy's manifest
		twin.Expect(0, "would claim file://", "remote claim --dry-run --force")

		// A renewal by the original that is in flight can overwrite a claim, which the command then reports.
		original.Stop()
		twin.Must(os.Rename(dir+"/topics", dir+"/away"))
		twin.Expect(4, "check the manifest of orders/0.*--force", "remote claim --yes")
		twin.Must(os.Rename(dir+"/away", dir+"/topics"))
		twin.Expect(0, "this cluster owns file://", "remote claim --yes --force")
		claimed()
		twin.Await(`orders +0 +\d +0 +15 `, "remote status")
		original.Start()
		original.Await("ownership: foreign", "remote status")
		twin.Poll("the audit event", func() bool {
			text, _ := os.ReadFile(audit)
			return strings.Contains(string(text), "claim object storage")
		})

		original.Sluice("acl create --principal other --operation read --topic orders")
		original.Sluice("acl create --principal ANONYMOUS --operation describe --cluster")
		original.Expect(5, "Alter permission on the cluster is missing", "remote claim --yes --force")
		original.Expect(5, "Read permission on the topic is missing", "remote verify")
		twin.Await("ownership: owned", "remote status")
	})
}

func TestForcedClaimOfAWrongPrefixKeepsEveryReplica(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := start(t, 3)
		r.Sluice("topic create orders -p 1 -r 3 -c remote.storage.enable=true")
		r.Produce("orders", 0, 10)
		r.awaitUploadedTo("orders", 10)
		r.Healthy()
		r.killAll()
		r.dir = t.TempDir()
		obstacle := filepath.Join(r.dir, "topics") // keeps the leader from uploading the records again
		r.Must(os.WriteFile(obstacle, nil, 0o600))
		for _, b := range r.Brokers {
			b.Override("sluice.remote.url=file://" + r.dir)
		}
		r.Start()
		r.Await("ownership: missing on broker 1, missing on broker 2, missing on broker 3", "remote status")
		r.Sluice("config set topic orders local.retention.ms=1")
		r.Sluice("remote claim --yes --force")
		time.Sleep(time.Second) // five retention checks
		for broker := 1; broker <= 3; broker++ {
			if r.Files(broker, "orders-0/00000000000000000000.log") == nil {
				t.Errorf("broker %d has deleted records that the prefix lacks", broker)
			}
		}
		r.Must(os.Remove(obstacle))
		r.awaitEvicted("orders")
		r.Holds("orders", 0, 10)
	})
}

func TestBrokerStartsWithAWrongEndpoint(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		endpoint := "http://" + cluster.FreeAddress(t)
		r := startOn(t, 1, "", "sluice.remote.url=s3://bucket/prefix", "sluice.remote.endpoint="+endpoint,
			"sluice.remote.access.key.id=id", "sluice.remote.secret.access.key=secret")
		r.Logs(1, "sluice.remote.endpoint "+endpoint)
		r.Sluice("topic create orders -p 1 " + evicting)
		r.Produce("orders", 0, 10)
		r.Holds("orders", 0, 10)
		r.Expect(1, "failed to read from object storage", "cluster health")
		if result := r.Try("remote verify --timeout=1s"); result.Status == 0 {
			t.Errorf("verify succeeds without the store: %s", result.Stdout)
		}
	})
}
