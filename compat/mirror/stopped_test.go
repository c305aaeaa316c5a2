package mirror

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/cluster"
)

func TestSourceChangesStopPartitions(t *testing.T) {
	t.Parallel()
	old, s := startSite(t, 1), startSite(t, 1)
	stopped := map[string]string{
		"truncated": "was truncated: it ends at offset 10", "rewritten": "truncated and rewritten", "deleted": "topic was deleted",
		"recreated": "topic was recreated", "expired": "deleted offsets 20 to 29",
	}
	for topic := range stopped {
		old.run("topic create -p 1 " + topic)
		old.write(old.kafka, topic, 0, 10)
	}
	old.run("topic create -p 1 healthy")
	source, backup := old.brokers[0], t.TempDir()
	old.check(source.Stop())
	old.check(os.CopyFS(backup, os.DirFS(source.DataDir())))
	source.Restart()
	for topic := range stopped {
		old.write(old.client(), topic, 0, 10)
	}
	s.run("mirror create m --from " + old.servers)
	for topic := range stopped {
		s.awaitCopy(old, topic)
	}

	s.run("mirror pause m")
	source.Kill()
	old.check(os.RemoveAll(source.DataDir()))
	old.check(os.CopyFS(source.DataDir(), os.DirFS(backup)))
	source.Restart()
	old = siteAt(t, old.servers)
	old.run("topic delete deleted recreated --yes")
	old.run("topic create -p 1 recreated")
	for _, topic := range []string{"rewritten", "recreated", "expired", "healthy"} {
		for range 3 {
			old.write(old.kafka, topic, 0, 10)
		}
	}
	old.deleteBefore("expired", 30)
	s.await(`healthy +0 +0 +30 +30 +paused`, "mirror status m")
	s.run("mirror resume m")
	for range 2 {
		for topic, reason := range stopped {
			s.await(topic+` +0 +20 .* stopped: .*`+reason, "mirror status m")
			if got := len(s.committedRecords(topic)); got != 20 {
				t.Errorf("%s has %d records, want 20", topic, got)
			}
		}
		old.write(old.kafka, "truncated", 0, 15)
		s.brokers[0].Restart()
	}
	s.expect(4, "recreated", "mirror promote m --yes")
	s.run("topic delete truncated rewritten deleted recreated expired --yes")
	s.run("mirror promote m --yes")
	siteAt(t, s.servers).equals(old, false, "truncated", "rewritten", "recreated", "expired", "healthy")
}

func TestEmptyCopyDoesNotSkipDeletedOffsets(t *testing.T) {
	t.Parallel()
	old, s := startSite(t, 1), startSite(t, 1)
	old.run("topic create -p 1 empty")
	s.run("mirror create m --from " + old.servers)
	s.awaitCopy(old, "empty")
	s.run("mirror pause m")
	for range 3 {
		old.write(old.kafka, "empty", 0, 10)
	}
	old.deleteBefore("empty", 20)
	s.run("mirror resume m")
	s.await(`empty +0 +0 .* stopped: .*deleted offsets 0 to 19`, "mirror status m")
}

func TestEmptyCopyDoesNotSkipAfterRestart(t *testing.T) {
	t.Parallel()
	old, s := startSite(t, 1), startSite(t, 3)
	old.run("topic create -p 1 empty")
	s.run("mirror create m --from " + old.servers)
	s.awaitCopy(old, "empty")
	for _, b := range s.brokers {
		s.eventually(func() error { return metadataHas(b.DataDir(), `"begun":[0]`) })
	}
	s.run("mirror pause m")
	for _, b := range s.brokers {
		b.Kill()
	}
	for range 3 {
		old.write(old.kafka, "empty", 0, 10)
	}
	old.deleteBefore("empty", 20)
	cluster.StartAll(t, s.brokers)
	s.run("mirror resume m")
	s.await(`empty +0 +0 .* stopped: .*deleted offsets 0 to 19`, "mirror status m")

	s.run("topic delete empty --yes")
	s.await(`empty +0 +30 +30 +0 +copying`, "mirror status m")
}

// metadataHas checks that a broker's metadata log contains a text.
func metadataHas(dataDir, text string) error {
	segments, _ := filepath.Glob(filepath.Join(dataDir, "__cluster_metadata-0", "*.log"))
	for _, segment := range segments {
		if data, _ := os.ReadFile(segment); strings.Contains(string(data), text) {
			return nil
		}
	}
	return fmt.Errorf("the metadata log in %s lacks %s", dataDir, text)
}

func TestLocalChangesCannotRemoveMirroredRecords(t *testing.T) {
	t.Parallel()
	old, s := startSite(t, 1), startSite(t, 1)
	old.run("topic create -p 1 t -c segment.ms=600000")
	old.write(old.kafka, "t", 0, 10)
	s.run("mirror create m --from " + old.servers)
	s.awaitCopy(old, "t")
	for _, change := range []string{"-c cleanup.policy=compact", "-c delete.retention.ms=1", "-c segment.ms=1000", "--unset segment.ms"} {
		s.expect(5, "is mirrored: change", "topic alter t "+change)
	}
	s.expect(5, "is mirrored", "topic trim t --to 1 --yes")
	s.run("topic alter t -c index.keys=key -c retention.ms=-1")
	s.run("mirror promote m --yes")
	s.run("topic alter t -c cleanup.policy=compact")
}

func TestInvalidMirrors(t *testing.T) {
	t.Parallel()
	old, s := startSite(t, 1), startSite(t, 1)
	gone := cluster.Start(t, cluster.Options{})
	gone.Kill()
	from := " --from " + old.servers
	for arguments, want := range map[string]string{
		"m": "no source", "m --from 127.0.0.1:x": "not HOST:PORT", "m --from " + s.servers: "is this cluster",
		"a/b" + from: "invalid mirror name", "m --topics a)(b" + from: "invalid topic pattern", "m --topics=" + from: "1 to",
		"m --throttle -1" + from: "negative", "m --acls" + from: "authorizer", "m --source-config missing" + from: "no such file",
	} {
		s.expect(2, want, "mirror create "+arguments)
	}
	s.expect(1, "cannot read the source", "mirror create m --from "+gone.Address())
	s.expect(0, `^\[\]`, "mirror list -o json")

	for _, topic := range []string{"both", "one", "one-more"} {
		old.run("topic create -p 1 " + topic)
	}
	old.commit("g", "one", 0)
	s.run("topic create -p 1 both")
	s.expect(0, "1 partition\nproblem: topic both: not copied.*\n$", "mirror create m --topics both|one|__.*"+from)
	s.expect(4, "already exists", "mirror create m"+from)
	s.expect(4, "topic both", "mirror promote m --yes")
	s.write(s.kafka, "both", 0, 1)
	gone.Restart()
	s.expect(4, "the source was replaced", "mirror alter m --from "+gone.Address())
}
