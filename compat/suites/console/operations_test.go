package console

import (
	"bytes"
	"crypto/rand"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/compat/sluicetest"
)

func TestReassignAndDrain(t *testing.T) {
	t.Parallel()
	c := sluicetest.New(t, sluicetest.Nodes(4), sluicetest.Setting("default.replication.factor", "1"), sluicetest.Topic("t", 1))
	s, b := newVisitor(t, c.URL(2)), newBrowser(t, c.URL(2))
	s.await("/brokers", "4 of 4")
	s.post("/topics/t/produce", "value=kept").want(200)
	for _, brokers := range []string{"9", "1,1", "x", ""} {
		s.post("/topics/t/reassign?partition=0", "brokers="+brokers).want(400)
	}
	s.get("/topics/t/reassign?partition=1").want(404)
	s.post("/topics/t/replicas", "replicas=5").want(409, "only 4 brokers up")
	s.get("/topics/t/cancel-reassignment?partition=0").want(409, "no reassignment in progress")
	stale := s.post("/topics/t/reassign?partition=0", "brokers=1,2,3,4").want(200, "stay available")

	b.open("/topics/t/partitions")
	b.press("Change replication factor")
	b.fill("replicas=2")
	b.press("Preview")
	b.sees("t/0", "fewer than")
	b.inspect("replication-factor")
	b.press("Change replication factor")
	b.sees("Started the reassignment of 1 partition")
	s.await("/topics/t/partitions", "· 2 replicas", "0 in sync")
	s.await("/brokers/reassignments", "No reassignment is running")
	stale.submit().want(409)

	b.open("/topics/t/partitions")
	b.press("Reassign")
	b.fill("brokers=4, 2, 1")
	b.press("Preview")
	b.inspect("reassign")
	b.press("Reassign t/0")
	s.await("/topics/t/partitions", "· 3 replicas", "4, 2, 1")
	s.await("/brokers/reassignments", "No reassignment is running")

	b.open("/brokers/drain?name=4")
	b.sees("Reassignments", "t/0")
	b.inspect("drain")
	b.press("Drain broker 4")
	s.await("/brokers/reassignments", "Broker 4 is drained")
	s.await("/topics/t", "kept")
	s.get("/brokers/drain?name=1").want(409, "Cannot drain broker 1")
	s.await("/brokers", "Undrain").follow("Undrain").submit().want(200, "Undrained broker 4")
}

func TestReassignmentProgressAndCancel(t *testing.T) {
	t.Parallel()
	c := sluicetest.New(t, sluicetest.Nodes(3), sluicetest.Setting("default.replication.factor", "1"),
		sluicetest.Setting("sluice.balancer.enable", "false"), sluicetest.Setting("sluice.balancer.bytes.per.second", "1024"), sluicetest.Topic("t", 1))
	s, client := newVisitor(t, c.URL(1)), c.Client(kgo.DefaultProduceTopic("t"), kgo.ProducerBatchCompression(kgo.NoCompression()))
	for range 40 {
		site.Must(t, client.ProduceSync(t.Context(), kgo.SliceRecord(bytes.Repeat([]byte(rand.Text()), 20_000))).FirstErr())
	}
	s.await("/brokers", "3 of 3")
	s.post("/topics/t/replicas", "replicas=3").want(200, "41.6 MB").submit().want(200)
	progress := s.await("/brokers/reassignments", "t/0", "of 41.6 MB", "/s are written", "1 kB/s on broker")
	b := newBrowser(t, s.base)
	b.open(progress.path)
	b.inspect("reassignments")
	progress.follow("Cancel").submit().want(200, "Canceled")
	s.await("/topics/t/partitions", "· 1 replica ", "0 in sync")
}

func TestDrainPreviewShowsWhatCannotMove(t *testing.T) {
	t.Parallel()
	_, s := threeBrokers(t, 30)
	s.await("/brokers", "3 of 3")
	s.await("/brokers/drain?name=1", "Cannot drain broker 1: 30 partitions need", "Replicas 30 Can move 0 Cannot move 30").want(409)
	s.post("/topics-new", "name=single", "partitions=3", "replicas=1").want(200)
	preview := s.await("/brokers/drain?name=1", "cannot be emptied", "30 partitions need", "Replicas 31 Can move 1 Cannot move 30")
	b := newBrowser(t, s.base)
	b.open(preview.path)
	b.inspect("drain-partial")
	s.post("/topics-new", "name=later", "partitions=1").want(200)
	preview.submit().want(409, "changed since the preview")
	s.await("/brokers/drain?name=1", "Cannot move 31").submit().settles("Broker 1 cannot be drained. 31 partitions need")
	s.await("/brokers/drain?name=1", "Replicas 31 Can move 0 Cannot move 31")
}

func TestObjectStorage(t *testing.T) {
	t.Parallel()
	c := sluicetest.New(t, sluicetest.Nodes(3), sluicetest.Setting("sluice.remote.url", "file://"+t.TempDir()),
		sluicetest.Topic("kept", 2), sluicetest.Topic("lost", 1))
	s, b := newVisitor(t, c.URL(2)), newBrowser(t, c.URL(2))
	s.await("/object-storage", "Ownership owned", "Topics without a backup 2", "No tiered topics").
		follow("Back up").want(200, "remote.storage.enable").submit("value=true").submit().want(200, "Changed")
	s.await("/object-storage", "Topics without a backup 1", "lost A restore would lose", "kept/0", "kept/1")
	for _, change := range []string{"delete", "purge"} {
		s.get("/topics/kept/"+change).want(200, "To get the uploaded records back", "sluice topic restore kept")
	}
	s.get("/topics/lost/delete").want(200, "permanently deletes")
	b.open("/object-storage")
	b.inspect("object-storage")
}
