package tiering

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/log/bucket"
)

const tieredByDefault = "sluice.remote.storage.enable.default=true"

// countUnder returns the number of files in a partition's folder.
func (r *rig) countUnder(p bucket.Partition) int {
	files, _ := os.ReadDir(filepath.Join(r.dir, p.Prefix())) // The folder may be gone.
	return len(files)
}

// restoreAhead replaces a cluster, whose next upload of orders reaches the bucket only after the restore. It returns that object.
func (r *rig) restoreAhead(t *testing.T, end int) (next *rig, late string) {
	t.Helper()
	r.awaitPlan(map[string]int64{"orders-0": int64(end)})
	p, lagging := r.partition("orders"), r.BackUp(r.dir)
	r.Produce("orders", end, end+1)
	r.awaitUploadedTo("orders", int64(end+1))
	r.killAll()

	m := r.newestManifest(p)
	late = filepath.Join(r.dir, p.DataKey(m.Objects[len(m.Objects)-1].Name))
	data, err := os.ReadFile(late)
	r.Must(err)
	lagging()

	next = startOn(t, 1, r.dir)
	next.Sluice("cluster restore --yes")
	next.Sluice("cluster confirm-settings")
	next.Must(os.WriteFile(late, data, 0o600))
	return next, late
}

func TestLateObjectsOutlastRestoresAndTiering(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := start(t, 1, keepObjects)
		r.Sluice("topic create orders -p 1 -c remote.storage.enable=true")
		r.Sluice("topic create local -p 1")
		var late [2]string
		for n := range late {
			r.Produce("orders", n, n+1)
			r, late[n] = r.restoreAhead(t, n+1)
		}

		r.Produce("orders", 2, 3)
		r.awaitUploadedTo("orders", 3)
		time.Sleep(5 * time.Second) // twice the delay of deletions
		const listed = "2 late objects .* of orders/0"
		r.Expect(0, listed, "remote verify")

		r.Sluice("topic alter orders -c remote.storage.enable=false -c remote.log.delete.on.disable=true --yes")
		r.Poll("the deletion of the other objects", func() bool { return len(r.objects(".data")) == len(late) })
		for _, line := range []string{"remote verify", "remote verify orders", "remote prune --dry-run", "remote prune orders --dry-run"} {
			r.Expect(0, listed, line)
		}
		r.Expect(3, `"local" is not tiered`, "remote verify orders local")

		r.Sluice("remote prune --yes")
		if left := r.objects(".data"); len(left) > 0 {
			t.Errorf("the bucket still has %q", left)
		}
		r.Expect(0, "no late objects", "remote prune")
		r.Holds("orders", 2, 3)
	})
}

func TestPruneDeletesOnlyNamedAndUnusedTopicIDs(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old := start(t, 1, keepObjects, tieredByDefault)
		old.Sluice("topic create kept excluded deleted -p 1")
		for _, topic := range []string{"kept", "excluded", "deleted"} {
			old.Produce(topic, 0, 3)
		}
		old.awaitPlan(map[string]int64{"kept-0": 3, "excluded-0": 3, "deleted-0": 3})
		kept, excluded, deleted := old.partition("kept"), old.partition("excluded"), old.partition("deleted")
		prune := func(p bucket.Partition) string { return fmt.Sprint("remote prune --topic-id=", p.Topic) }
		old.killAll()

		r := startOn(t, 3, old.dir, keepObjects, "sluice.remote.upload.interval.ms=20000")
		r.Sluice("cluster wait --nodes 3")
		r.Expect(4, "does not own the prefix", prune(kept)+" --yes")
		r.Sluice("cluster restore --yes --exclude-topic excluded")
		r.Await("would delete [1-9]\\d* objects .* of topic id "+excluded.Topic.String(), prune(excluded)+" --dry-run")
		r.Expect(0, "--topic-id deletes them: "+excluded.Topic.String()+"\n.*no late objects", "remote prune --yes")
		r.Expect(2, "pass --yes", prune(excluded))
		r.Expect(2, "cannot be combined", prune(excluded)+" kept --yes")
		r.Expect(2, "needs an id", "remote prune --topic-id= --yes")
		r.Expect(2, "is not 22 characters", "remote prune --topic-id=../backups --yes")
		r.Expect(4, "topic kept has this id", fmt.Sprint(prune(excluded), ",", kept.Topic, " --yes"))
		if r.countUnder(excluded) == 0 {
			t.Fatal("the objects of the excluded topic are gone")
		}

		r.Sluice("topic delete deleted --yes")
		r.Await("1 deleted topic await their purge: "+deleted.Topic.String(), "remote verify")
		r.Expect(4, "newest backup may still have the topic", prune(deleted)+" --yes")
		r.Await("of topic id", prune(deleted)+" --yes")

		for n := range 600 { // more than one request deletes
			r.Must(os.WriteFile(filepath.Join(r.dir, excluded.DataKey(bucket.Name{Term: 9, Counter: uint64(n)})), nil, 0o600))
		}
		r.Sluice(prune(excluded) + " --yes")
		if left := r.countUnder(excluded) + r.countUnder(deleted); left > 0 {
			t.Errorf("%d objects are left", left)
		}
		r.Expect(0, "has no objects", prune(excluded))
		r.Expect(0, "^checked", "remote verify")
		r.Holds("kept", 0, 3)
	})
}

// A claim gives a cluster the prefix, but not the topics of its previous owner.
func TestPruneSparesAnotherCluster(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old := start(t, 1, tieredByDefault)
		old.Sluice("topic create orders -p 1")
		old.Produce("orders", 0, 3)
		old.awaitPlan(map[string]int64{"orders-0": 3})
		line := fmt.Sprint("remote prune --yes --topic-id=", old.partition("orders").Topic)
		old.killAll()
		theirs, err := filepath.Glob(filepath.Join(old.dir, "backups", "*"))
		old.Must(err)

		r := startOn(t, 1, old.dir,
			"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found=true")
		r.Sluice("remote claim --yes")
		r.Expect(4, "backups of another cluster", line)
		r.Sluice("topic create other -p 1")
		r.Await(`last backup: \d`, "remote status")
		r.Expect(4, "backups of another cluster", line)

		for _, file := range theirs {
			r.Must(os.Remove(file))
		}
		r.Expect(0, "would delete", line+" --dry-run")
		r.Sluice("acl create --principal ANONYMOUS --operation describe --cluster")
		r.Expect(5, "needs Alter permission", line)
	})
}

func TestAdviceForATopicThatTheBackupLacks(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old := start(t, 1, tieredByDefault)
		old.Sluice("topic create first -p 1")
		old.awaitPlan(nil)
		earlier, lagging := old.plan().Backup.Sequence, old.BackUp(filepath.Join(old.dir, "backups"))
		old.Sluice("topic create later -p 1")
		old.Produce("later", 0, 3)
		old.awaitPlan(map[string]int64{"later-0": 3})
		later := old.partition("later")
		old.killAll()

		r := startOn(t, 1, old.dir)
		newest := r.plan().Backup.Sequence
		r.Expect(4, fmt.Sprintf("backup %d has those topics; restore that one, or pass --accept-loss\n$", newest),
			fmt.Sprint("cluster restore --dry-run --backup ", earlier))
		r.Expect(0, "later +0 ", fmt.Sprint("cluster restore --dry-run --backup ", newest))
		r.Sluice(fmt.Sprint("cluster restore --dry-run --accept-loss --backup ", earlier))

		whole := r.BackUp(filepath.Join(old.dir, "backups"))
		lagging()
		r.Expect(4, "; repeat the copy if the bucket is one, or else pass --accept-loss\n$", "cluster restore --yes")
		whole()
		r.Expect(0, "later +0 ", "cluster restore --dry-run")
		lagging()
		r.Sluice("cluster restore --yes --accept-loss")
		r.Await("of topic id", fmt.Sprint("remote prune --yes --topic-id=", later.Topic))
		if left := r.countUnder(later); left > 0 {
			t.Errorf("%d objects are left", left)
		}
	})
}
