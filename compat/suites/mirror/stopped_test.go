package mirror

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
)

func TestSourceChangesStopPartitions(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old, s := startSite(t, 1), startSite(t, 1)
		stopped := map[string]string{
			"truncated": "was truncated: it ends at offset 10", "rewritten": "truncated and rewritten", "deleted": "topic was deleted",
			"recreated": "topic was recreated", "expired": "deleted offsets 20 to 29",
		}
		for topic := range stopped {
			old.Sluice("topic create -p 1 " + topic)
			old.write(old.kafka, topic, 0, 10)
		}
		old.Sluice("topic create -p 1 healthy")
		source, backup := old.Brokers[0], t.TempDir()
		old.Must(source.Stop())
		old.Must(os.CopyFS(backup, os.DirFS(source.DataDir())))
		source.Restart()
		for topic := range stopped {
			old.write(old.Connect(), topic, 0, 10)
		}
		s.Sluice("mirror create m --from " + old.Bootstrap)
		for topic := range stopped {
			s.awaitCopy(old, topic)
		}

		s.Sluice("mirror pause m")
		source.Kill()
		old.Must(os.RemoveAll(source.DataDir()))
		old.Must(os.CopyFS(source.DataDir(), os.DirFS(backup)))
		source.Restart()
		old = siteAt(t, old.Bootstrap)
		old.Sluice("topic delete deleted recreated --yes")
		old.Sluice("topic create -p 1 recreated")
		for _, topic := range []string{"rewritten", "recreated", "expired", "healthy"} {
			for range 3 {
				old.write(old.kafka, topic, 0, 10)
			}
		}
		old.deleteBefore("expired", 30)
		s.Await(`healthy +0 +0 +30 +30 +paused`, "mirror status m")
		s.Sluice("mirror resume m")
		for range 2 {
			for topic, reason := range stopped {
				s.Await(topic+` +0 +20 .* stopped: .*`+reason, "mirror status m")
				if got := len(s.committedRecords(topic)); got != 20 {
					t.Errorf("%s has %d records, want 20", topic, got)
				}
			}
			old.write(old.kafka, "truncated", 0, 15)
			s.Brokers[0].Restart()
		}
		s.Expect(4, "recreated", "mirror promote m --yes")
		s.Sluice("topic delete truncated rewritten deleted recreated expired --yes")
		s.Sluice("mirror promote m --yes")
		siteAt(t, s.Bootstrap).equals(old, false, "truncated", "rewritten", "recreated", "expired", "healthy")
	})
}

func TestEmptyCopyDoesNotSkipDeletedOffsets(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old, s := startSite(t, 1), startSite(t, 1)
		old.Sluice("topic create -p 1 empty")
		s.Sluice("mirror create m --from " + old.Bootstrap)
		s.awaitCopy(old, "empty")
		s.Sluice("mirror pause m")
		for range 3 {
			old.write(old.kafka, "empty", 0, 10)
		}
		old.deleteBefore("empty", 20)
		s.Sluice("mirror resume m")
		s.Await(`empty +0 +0 .* stopped: .*deleted offsets 0 to 19`, "mirror status m")
	})
}

func TestEmptyCopyDoesNotSkipAfterRestart(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old, s := startSite(t, 1), startSite(t, 3)
		old.Sluice("topic create -p 1 empty")
		s.Sluice("mirror create m --from " + old.Bootstrap)
		s.awaitCopy(old, "empty")
		for _, b := range s.Brokers {
			s.Eventually(func() error { return metadataHas(b.DataDir(), `"begun":[0]`) })
		}
		s.Sluice("mirror pause m")
		for _, b := range s.Brokers {
			b.Kill()
		}
		for range 3 {
			old.write(old.kafka, "empty", 0, 10)
		}
		old.deleteBefore("empty", 20)
		cluster.StartAll(t, s.Brokers)
		s.Sluice("mirror resume m")
		s.Await(`empty +0 +0 .* stopped: .*deleted offsets 0 to 19`, "mirror status m")

		s.Sluice("topic delete empty --yes")
		s.Await(`empty +0 +30 +30 +0 +copying`, "mirror status m")
	})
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
	bubble.Test(t, func(t *testing.T) {
		old, s := startSite(t, 1), startSite(t, 1)
		old.Sluice("topic create -p 1 t -c segment.ms=600000")
		old.write(old.kafka, "t", 0, 10)
		s.Sluice("mirror create m --from " + old.Bootstrap)
		s.awaitCopy(old, "t")
		for _, change := range []string{"-c cleanup.policy=compact", "-c delete.retention.ms=1", "-c segment.ms=1000", "--unset segment.ms"} {
			s.Expect(5, "is mirrored: change", "topic alter t "+change)
		}
		s.Expect(5, "read-only until mirror", "topic trim t --to 1 --yes")
		s.Sluice("topic alter t -c index.keys=key -c retention.ms=-1")
		s.Sluice("mirror promote m --yes")
		s.Sluice("topic alter t -c cleanup.policy=compact")
	})
}

func TestInvalidMirrors(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old, s := startSite(t, 1), startSite(t, 1)
		gone := cluster.Start(t, cluster.Options{})
		gone.Kill()
		from := " --from " + old.Bootstrap
		for arguments, want := range map[string]string{
			"m": "no source", "m --from 127.0.0.1:x": "not HOST:PORT", "m --from " + s.Bootstrap: "is this cluster",
			"a/b" + from: "invalid mirror name", "m --topics a)(b" + from: "invalid topic pattern", "m --topics=" + from: "1 to",
			"m --throttle -1" + from: "negative", "m --acls" + from: "authorizer", "m --source-config missing" + from: "no such file",
		} {
			s.Expect(2, want, "mirror create "+arguments)
		}
		s.Expect(1, "cannot read the source", "mirror create m --from "+gone.Address())
		s.Expect(0, `^\[\]`, "mirror list -o json")

		for _, topic := range []string{"both", "one", "one-more"} {
			old.Sluice("topic create -p 1 " + topic)
		}
		old.commit("g", "one", 0)
		s.Sluice("topic create -p 1 both")
		s.Expect(0, "1 partition\nproblem: topic both: not copied.*\n$", "mirror create m --topics both|one|__.*"+from)
		s.Expect(4, "already exists", "mirror create m"+from)
		s.Expect(4, "topic both", "mirror promote m --yes")
		s.write(s.kafka, "both", 0, 1)
		gone.Restart()
		s.Expect(4, "the source was replaced", "mirror alter m --from "+gone.Address())
	})
}
