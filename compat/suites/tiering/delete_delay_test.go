//go:build synctests

package tiering

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

const longDelay = time.Minute

var withLongDelay = []string{
	fmt.Sprint("sluice.remote.delete.delay.ms=", longDelay.Milliseconds()), "sluice.remote.upload.interval.ms=2000",
	tieredByDefault, "log.cleaner.backoff.ms=500", "sluice.wal.max.bytes=0",
}

// deletions has, for each topic, the command that deletes its records.
var deletions = map[string]string{
	"trimmed":  "topic trim trimmed --to end --yes",
	"deleted":  "topic delete deleted --yes",
	"untiered": "topic alter untiered -c remote.storage.enable=false -c remote.log.delete.on.disable=true --yes",
	"people":   "topic erase people ada --yes",
}

// uploadDoomed creates the topics of deletions, and returns the only data object of each.
func (r *rig) uploadDoomed() map[string]string {
	r.Sluice("topic create trimmed deleted untiered -p 1")
	r.Sluice("topic create people" + tieredErasure)
	ends := make(map[string]int64)
	for topic := range deletions {
		r.Sluice("produce -K: "+topic, "ada:secret")
		ends[topic+"-0"] = 1
	}
	r.awaitPlan(ends)

	objects := make(map[string]string)
	for topic := range deletions {
		found, _ := filepath.Glob(filepath.Join(r.dir, r.partition(topic).Prefix(), "*.data"))
		if len(found) != 1 {
			r.T.Fatalf("%s has the objects %v", topic, found)
		}
		objects[topic] = found[0]
	}
	return objects
}

// remaining returns the topics whose object exists, and fails if one is gone before a deadline.
func (r *rig) remaining(objects map[string]string, deadline time.Time) (topics []string) {
	r.T.Helper()
	for topic, path := range objects {
		if _, err := os.Stat(path); err == nil {
			topics = append(topics, topic)
		} else if early := time.Until(deadline); early > 0 {
			r.T.Fatalf("the object of %s is gone %v before its deadline", topic, early)
		}
	}
	return topics
}

// No leader or controller lasts for the delay. The single broker also starts with a wrong clock, which no majority corrects.
func TestDeleteDelayOutlastsRestarts(t *testing.T) {
	const month = 30 * 24 * time.Hour
	for brokers, clocks := range map[int][]time.Duration{3: nil, 1: {month, 2 * month, -month, 3 * month, 0}} {
		t.Run(fmt.Sprint(brokers, " brokers"), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				r := start(t, brokers, append([]string{"log.retention.ms=-1"}, withLongDelay...)...)
				objects := r.uploadDoomed()
				deadline := time.Now().Add(longDelay)
				for _, line := range deletions {
					r.Sluice(line)
				}

				for n := 0; len(r.remaining(objects, deadline)) > 0; n++ {
					if time.Since(deadline) > longDelay {
						t.Fatalf("after twice the delay, the objects of %v remain", r.remaining(objects, deadline))
					}
					for range 10 {
						time.Sleep(time.Second)
						r.remaining(objects, deadline)
					}

					b := r.Brokers[n%brokers]
					if n < len(clocks) {
						bubble.SetClock(b, clocks[n])
					}
					b.Restart()
				}
				r.Await("no value", checkAda)
			})
		})
	}
}

// The sequences of the new cluster's backups begin at its wall clock, so the inherited ones look a month old.
func TestRestoreDoesNotShortenTheDeleteDelay(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old := start(t, 1, append([]string{"log.retention.ms=-1"}, withLongDelay...)...)
		objects := map[string]string{"trimmed": old.uploadDoomed()["trimmed"]}
		deadline, _ := old.mistake(deletions["trimmed"])
		time.Sleep(10 * time.Second)
		old.killAll()

		next := startOn(t, 1, old.dir, withLongDelay...)
		bubble.SetClock(next.Brokers[0], 30*24*time.Hour)
		next.Sluice("cluster restore --yes")
		next.Sluice("cluster confirm-settings")
		for len(next.remaining(objects, deadline)) > 0 {
			if time.Since(deadline) > 2*longDelay {
				t.Fatal("the object remains")
			}
			time.Sleep(10 * time.Second)
			next.Brokers[0].Restart()
		}
	})
}
