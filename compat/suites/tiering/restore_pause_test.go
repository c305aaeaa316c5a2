//go:build synctests

package tiering

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

func TestPauseOfPurgesOutlastsFailoversAndAKill(t *testing.T) {
	t.Run("combined nodes", func(t *testing.T) {
		bubble.Test(t, func(t *testing.T) {
			r := start(t, 3, shortDelay, tieredByDefault)
			r.pauseThroughKills(r.Brokers)
		})
	})

	t.Run("dedicated controllers", func(t *testing.T) {
		bubble.Test(t, func(t *testing.T) {
			dir := t.TempDir()
			controllers, brokers := cluster.NewSeparate(t, 3, 3, cluster.Options{
				Overrides: slices.Concat(fast, []string{"sluice.remote.url=file://" + dir, shortDelay, tieredByDefault}),
			})
			site.Of(t, slices.Concat(controllers, brokers)...).Start()

			r := &rig{site.Of(t, brokers...), dir}
			r.pauseThroughKills(controllers)
		})
	})
}

// pauseThroughKills restores a deleted topic long after its deadline. Each voter fails in between, and then all nodes.
func (r *rig) pauseThroughKills(voters []*cluster.Broker) {
	r.Healthy()
	r.Sluice("topic create orders unwanted -p 1 -r 3")
	r.Produce("orders", 0, 10)
	r.Produce("unwanted", 0, 10)
	r.awaitBackedUp(map[string]int64{"orders-0": 10, "unwanted-0": 10})
	want, unwanted := r.records("orders"), r.partition("unwanted").Topic

	r.Sluice("topic delete orders unwanted --yes")
	r.Expect(0, "paused until", "topic restore orders --dry-run")

	for _, voter := range voters {
		voter.Kill()
		time.Sleep(15 * time.Second)
		voter.Restart()
	}

	nodes := slices.Clone(r.Brokers)
	if !slices.Contains(nodes, voters[0]) {
		nodes = append(nodes, voters...)
	}
	for _, node := range nodes {
		node.Kill()
	}
	site.Of(r.T, nodes...).Start()
	time.Sleep(30 * time.Second)

	r.Sluice("topic restore orders --yes")
	if got := r.records("orders"); !slices.Equal(got, want) || len(got) != 10 {
		r.T.Errorf("the restored topic has %q, want %q", got, want)
	}
	r.Sluice("topic restore unwanted --dry-run")

	cleared := r.Problem("purges_paused")
	r.Expect(3, "no restore is creating", "topic restore unwanted --cancel")
	r.Expect(0, "have resumed", resumePurges)
	cleared()
	r.awaitPurged(unwanted)
}

func TestEraseCheckNamesThePause(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := start(t, 1, shortDelay, tieredByDefault, "log.cleaner.backoff.ms=500", "sluice.wal.max.bytes=0")
		r.Sluice("topic create people -p 1" + quickErasure + "1000")
		r.Sluice("produce -K : people", "ada:secret", "bob:stays")
		r.awaitBackedUp(map[string]int64{"people-0": 2})

		r.Expect(3, "paused until", "topic restore other --yes")
		r.Sluice("topic erase --yes people ada")
		time.Sleep(30 * time.Second)
		r.Expect(1, `ada +0 +bucket .*purges are paused .* `+resumePurges, "topic erase people ada --check")

		r.Expect(0, "have resumed", resumePurges)
		r.Await("no value of 1 key", "topic erase people ada --check")
		if files := r.filesWith("secret"); len(files) > 0 {
			t.Errorf("the value is still in %v", files)
		}
	})
}

func TestMistypedRestoreKeepsTheObjects(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := start(t, 1, shortDelay, tieredByDefault)
		r.Produce("orders", 0, 10)
		r.awaitBackedUp(map[string]int64{"orders-0": 10})
		id := r.partition("orders").Topic
		r.Sluice(resumePurges)
		r.Sluice("topic delete orders --yes")

		for _, words := range []string{"orders --unknown", "a/b --yes"} {
			r.Expect(2, "has not paused the purges", "topic restore "+words)
		}
		for _, words := range []string{"--backup -10m", "other --as copy", "--suffix " + strings.Repeat("x", 249)} {
			r.Expect(2, "paused until", "topic restore orders "+words)
		}
		r.Expect(2, "would resume the purges .* pass --yes", "topic restore --cancel")

		time.Sleep(time.Minute)
		r.Expect(0, "warning: the purges are paused", "remote prune --dry-run --topic-id="+id.String())
		r.Sluice("topic restore orders --yes")
		r.Holds("orders", 0, 10)
	})
}

// The first restore is from a backup that is too late, and has finished under another name.
func TestCancellingATopicKeepsThePause(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := start(t, 1, shortDelay, tieredByDefault)
		r.Produce("orders", 0, 10)
		r.awaitBackedUp(map[string]int64{"orders-0": 10})
		_, before := r.mistake("topic trim orders --to end --yes")
		time.Sleep(5 * time.Second)
		r.Sluice("topic restore orders --as wrong --yes --backup " + time.Now().UTC().Format(time.RFC3339))

		r.Expect(3, "no restore is creating", "topic restore orders --cancel --yes")
		r.Expect(4, "has finished", "topic restore orders --as wrong --cancel")
		time.Sleep(time.Minute)

		r.Sluice("topic restore orders --as right --yes --backup " + before)
		r.Holds("right", 0, 10)
	})
}

func TestDryRunPausesOnlyForLostRecords(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := start(t, 1, keepObjects, tieredByDefault, "log.cleaner.backoff.ms=500", "sluice.wal.max.bytes=0")
		r.Sluice("topic create state erased -p 1" + quickErasure + "1000")
		for _, topic := range []string{"clicks", "trimmed", "deleted", "recreated", "untiered"} {
			r.Produce(topic, 0, 5)
		}
		r.Sluice("produce -K : state", "ada:stays")
		r.Sluice("produce -K : erased", "ada:secret", "bob:stays")
		r.awaitBackedUp(map[string]int64{
			"clicks-0": 5, "trimmed-0": 5, "deleted-0": 5, "recreated-0": 5, "untiered-0": 5, "state-0": 1, "erased-0": 2,
		})

		r.Produce("clicks", 5, 10)
		r.Sluice("topic erase --yes erased ada")
		r.Sluice("topic delete deleted recreated --yes")
		r.Sluice("topic create recreated")
		r.Sluice("topic alter untiered --yes -c remote.storage.enable=false -c remote.log.delete.on.disable=true")
		time.Sleep(30 * time.Second)

		backup := strconv.FormatInt(r.plan().Backup.Sequence, 10)
		for _, words := range []string{"clicks state", "clicks --as copy --backup " + backup} {
			r.Expect(0, "has not paused the purges", "topic restore --dry-run "+words)
		}
		r.Expect(3, "no backup has", "topic restore --dry-run unknown")
		time.Sleep(15 * time.Second)
		if health := r.Try("cluster health -o json"); strings.Contains(health.Stdout, "purges_paused") {
			t.Errorf("the dry runs have paused the purges: %s", health.Stdout)
		}

		r.Sluice("topic trim trimmed --to 2 --yes")
		for _, topic := range []string{"trimmed", "deleted", "recreated", "erased", "untiered"} {
			r.Expect(0, "paused until", "topic restore --dry-run "+topic)
		}
		r.Expect(4, "paused until", "topic restore --dry-run deleted --as clicks")
	})
}

func TestDryRunDoesNotPauseForScheduledRetention(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := start(t, 1, "sluice.remote.delete.delay.ms=20000", tieredByDefault, "log.retention.check.interval.ms=1000", "sluice.wal.max.bytes=0")
		r.Sluice("topic create expired trimmed -p 1 -c retention.ms=80000")
		r.Sluice("topic create shortened inherited -p 1")
		for _, topic := range []string{"expired", "trimmed", "shortened", "inherited"} {
			r.Produce(topic, 0, 5)
		}
		r.awaitBackedUp(map[string]int64{"expired-0": 5, "trimmed-0": 5, "shortened-0": 5, "inherited-0": 5})
		time.Sleep(72 * time.Second)

		r.Produce("trimmed", 5, 10)
		r.Sluice("topic alter shortened --yes -c retention.ms=80000")
		r.Sluice("config set broker log.retention.ms=80000 --yes")
		time.Sleep(13 * time.Second)
		r.Sluice("topic trim trimmed --to end --yes")
		if left := r.Sluice("consume expired -o start -e"); strings.Contains(left, "\n") {
			t.Fatalf("the records have not expired: %s", left)
		}

		r.Expect(0, "has not paused the purges", "topic restore --dry-run expired")
		for _, topic := range []string{"inherited", "trimmed", "shortened"} {
			r.Sluice(resumePurges)
			r.Expect(0, "paused until", "topic restore --dry-run "+topic)
		}

		time.Sleep(time.Minute) // The pause keeps the expired objects.
		r.Expect(0, "has not paused the purges", "topic restore --dry-run expired")
	})
}
