//go:build synctests

package tiering

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/restore"
)

const slowCopies = "config set broker remote.log.manager.copy.max.bytes.per.second="

// fill writes 2 MB in 20 records to a topic, and waits for their backup. They take more objects than a restore copies at once.
func (r *rig) fill(topic string) {
	for n := range 20 {
		r.Sluice("produce --compression=none -K : "+topic, fmt.Sprint(n, ":", strings.Repeat("x", 100_000)))
		r.awaitUploadedTo(topic, int64(n+1))
	}
	r.awaitBackedUp(map[string]int64{topic + "-0": 20})
}

// startRestore starts a restore, and kills its command once the restore is in a stage.
func (r *rig) startRestore(arguments string, stage restore.Stage) {
	r.T.Helper()
	cmd := r.Command("topic restore --yes " + arguments)
	r.Must(cmd.Start())
	r.Await(fmt.Sprintf(`"stage": "%s"`, stage), "topic restore --dry-run -o json "+arguments)
	r.Must(cmd.Kill())
	cmd.ExitCode()
}

func (r *rig) controller() (b *cluster.Broker) {
	client := r.Connect()
	r.Poll("a controller", func() bool {
		m, err := site.Metadata(r.T.Context(), client)
		if err == nil && m.ControllerID > 0 {
			b = r.Brokers[m.ControllerID-1]
		}
		return b != nil
	})
	return b
}

// The copies take many times the delete delay, and meet a failover and a kill of all brokers. The topics are larger than
// the free space of the disks.
func TestTopicRestoreOutlastsItsDeadline(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := start(t, 3, shortDelay, tieredByDefault, "sluice.wal.max.bytes=0", "sluice.disk.reserve.bytes=100000")
		r.Healthy()
		r.Sluice("topic create deleted trimmed other -p 1 -r 3")
		r.fill("deleted")
		r.fill("trimmed")
		want := map[string][]string{"deleted": r.records("deleted"), "copy": r.records("trimmed")}
		source := r.partition("deleted").Topic

		r.Sluice(slowCopies + "20000")
		r.mistake("topic delete deleted --yes")
		_, before := r.mistake("topic trim trimmed --to end --yes")
		restores := []string{"deleted", "trimmed --as copy --no-positions --backup " + before}
		for _, arguments := range restores {
			r.startRestore(arguments, restore.Loading)
		}
		for _, other := range []string{"deleted --backup 1", "trimmed --as copy --no-positions", "trimmed --as copy --backup " + before} {
			r.Expect(4, `with other options; pass exactly "--backup \d+`, "topic restore --yes "+other)
		}
		r.Expect(4, "is not one of topic deleted", "topic restore deleted --as copy --cancel")
		r.Expect(4, "is being restored", "topic create deleted")
		r.Expect(4, "a restore is running", "remote prune --yes --topic-id="+source.String())

		r.Sluice(resumePurges) // The running restores keep their objects in any case.
		time.Sleep(40 * time.Second)
		r.Await(`"progress": "copied .* of `, "topic restore deleted --dry-run -o json")
		r.Sluice("cluster restore --dry-run")
		failed := r.controller()
		failed.Kill()
		time.Sleep(10 * time.Second)
		r.killAll()
		r.Start()
		time.Sleep(10 * time.Second)

		r.Expect(3, "", "topic describe deleted")
		for _, b := range r.Brokers {
			bubble.SetDisk(b, bytesIn(t, b.DataDir())+1_500_000, 0)
		}
		failed.Kill()
		r.Await("", "config set broker --unset remote.log.manager.copy.max.bytes.per.second")
		for topic := range want {
			r.Await("", "topic describe "+topic)
		}
		r.Produce("other", 0, 10)

		failed.Restart()
		r.Healthy()
		r.Sluice(resumePurges)
		r.awaitPurged(source)
		for topic, records := range want {
			r.Await("", fmt.Sprintf("partition leader %s/0 %d", topic, r.number(failed)))
			r.Poll("the new leader", func() bool { return r.Leader(topic) == failed })
			if got := r.records(topic); !slices.Equal(got, records) {
				t.Errorf("%s has %d records, which differ from the %d of before", topic, len(got), len(records))
			}
		}
		r.Sluice("remote verify")
	})
}

// The first restore is cancelled while it copies. The second waits for room for a compacted topic, and is cancelled too.
// The third waits for a corrupt object.
func TestTopicRestoreCanBeCancelled(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := start(t, 1, keepObjects, tieredByDefault, "sluice.wal.max.bytes=0", "sluice.disk.reserve.bytes=100000")
		r.Sluice("topic create state -p 1 -c cleanup.policy=compact -c file.delete.delay.ms=0")
		r.fill("state")
		earlier := fmt.Sprint("state --backup ", r.plan().Backup.Sequence)
		r.awaitBackedUp(map[string]int64{"state-0": 20})
		want, objects := r.records("state"), r.objects(".data")
		r.Sluice(slowCopies + "100000")
		r.Sluice("topic delete state --yes")
		r.Expect(3, "no restore is creating", "topic restore state --cancel")

		first := r.Command("topic restore state --yes")
		r.Must(first.Start())
		r.Poll("a copy", func() bool { return len(r.objects(".data")) > len(objects) })
		bubble.SetDisk(r.Brokers[0], bytesIn(t, r.Brokers[0].DataDir())+1_500_000, 0)
		r.Expect(0, "cancelled(?s).*paused until", "topic restore state --cancel")
		r.startRestore(earlier, restore.Loading)
		r.Expect(4, "with other options", "topic restore state --yes")
		if status := first.ExitCode(); status != 3 {
			t.Errorf("the command of the cancelled restore has the status %d, want 3", status)
		}

		r.Sluice("config set broker --unset remote.log.manager.copy.max.bytes.per.second")
		r.Await(`"problem": "broker 1: `, "topic restore --dry-run -o json "+earlier)
		r.Expect(0, "^$", "topic list -o name")
		r.Expect(4, "is being restored", "topic create state")
		r.Expect(0, "topic state is being restored, and its replicas cannot leave broker 1", "cluster drain 1 --dry-run")
		r.Expect(0, "cancelled", "topic restore state --cancel")
		r.Poll("the removal of the seeds", func() bool { return r.Files(1, "state-0/*") == nil })
		bubble.SetDisk(r.Brokers[0], 1e12, 0)

		content, err := os.ReadFile(objects[3])
		r.Must(err)
		r.Corrupt(objects[3], 70)
		r.Expect(4, `state-0 \(offsets 3 to 3\) is corrupt.* cannot be restored in part`, "topic restore state --yes --accept-loss")
		r.Problem("background_job_failing")
		r.Expect(4, `with other options; pass exactly "--backup \d+ --accept-loss"`, "topic restore state --yes")
		r.Must(os.WriteFile(objects[3], content, 0o600))
		r.Sluice("topic restore state --yes --accept-loss")
		r.Expect(4, "has finished", "topic restore state --cancel")

		r.Sluice("config set broker sluice.remote.delete.delay.ms=2000")
		r.Sluice(resumePurges)
		kept := r.partition("state").Topic.String()
		r.Poll("the purge of the other ids", func() bool {
			return !slices.ContainsFunc(r.objects(".data"), func(path string) bool { return !strings.Contains(path, kept) })
		})
		if got := r.records("state"); !slices.Equal(got, want) {
			t.Errorf("the topic has %d records, which differ from the %d of before", len(got), len(want))
		}
	})
}

// One object is missing from the start, and one turns out to be corrupt while the restore runs.
func TestTopicRestoreAcceptsALoss(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := start(t, 1, keepObjects, tieredByDefault)
		topics, firstObjects := []string{"missing", "corrupt"}, make(map[string]string)
		for _, topic := range topics {
			r.Sluice("topic create -p 1 " + topic)
			for _, from := range []int{0, 10} {
				r.Produce(topic, from, from+10)
				r.awaitUploadedTo(topic, int64(from+10))
			}
		}
		r.awaitBackedUp(map[string]int64{"missing-0": 20, "corrupt-0": 20})
		for _, topic := range topics {
			p := r.partition(topic)
			firstObjects[topic] = filepath.Join(r.dir, p.DataKey(r.newestManifest(p).Objects[0].Name))
		}

		r.Sluice("topic delete missing corrupt --yes")
		r.Must(os.Remove(firstObjects["missing"]))
		r.Corrupt(firstObjects["corrupt"], 70)

		for _, topic := range topics {
			r.Expect(4, topic+"-0 .*--accept-loss", "topic restore --yes "+topic)
			r.Expect(0, "not restored: .*: "+topic+`-0 \(`, "topic restore --yes --accept-loss "+topic)
			r.Expect(0, lines(site.Numbers(10, 20)), "consume -o 10 -e -q "+topic)
		}
	})
}
