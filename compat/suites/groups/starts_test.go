package groups

import (
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// restartAll kills all brokers and starts them again.
func (r *reader) restartAll() {
	for _, b := range r.Brokers {
		b.Kill()
	}
	r.Start()
	r.Healthy()
}

func TestQuietPartitionKeepsItsStart(t *testing.T) {
	eachProtocol(t, 3, func(r *reader) {
		r.join()
		r.restartAll() // The first commit comes later than the offer, and at another coordinator.
		time.Sleep(2 * time.Minute)
		r.commitFirstPartition()
		r.leave()

		r.Sluice("produce t -p 1", "meanwhile")
		r.restartAll()
		r.join()
		r.receives("meanwhile")
	})
}

func TestNewTopicIsReadFromItsStart(t *testing.T) {
	eachProtocol(t, 3, func(r *reader) {
		r.joinPattern()
		r.commitFirstPartition()
		r.Sluice("topic create t.new -p 3")
		r.Sluice("produce t.new -p 2", "found")
		r.receives("found")
		r.commit()
		r.leave()

		r.Sluice("produce t.new -p 1", "meanwhile")
		r.restartAll()
		r.joinPattern()
		r.receives("meanwhile")
	})
}

func TestAddedPartitionBeginsAtItsLogStart(t *testing.T) {
	eachProtocol(t, 3, func(r *reader) {
		r.join()
		r.commitFirstPartition()
		r.leave()

		r.Sluice("topic add-partitions t --add 1")
		r.Sluice("produce t -p 2", "deleted", "kept")
		r.Sluice("topic trim t -p 2 --to 1 --yes")
		r.Expect(0, `t +2 +1 +2 +1\b`, "group describe g")
		r.join()
		r.receives("kept")
		r.leave()

		r.Sluice("topic trim t -p 2 --to 2 --yes") // The group has had this start, so the loss is its own.
		r.Expect(0, `Records deleted.*1 record of t/2`, "group describe g")
	})
}

func TestOffsetFetchNeedsNoLeader(t *testing.T) {
	eachProtocol(t, 3, func(r *reader) {
		r.Sluice("topic create t.single -p 1 -r 1")
		r.joinPattern()
		r.commitFirstPartition()
		r.leave()
		r.Sluice("topic add-partitions t.single --add 3")

		for broker := 1; broker <= 3; broker++ {
			r.Stop(broker)
			r.Await(`(t.single +\d +0\b.*\n){4}`, "group offsets g")
			r.Start(broker)
			r.Healthy()
		}
	})
}

func TestNewTopicIsRememberedThroughARestart(t *testing.T) {
	eachProtocol(t, 3, func(r *reader) {
		r.join()
		r.commitFirstPartition()
		r.Sluice("topic create t.new -p 1")
		r.Sluice("produce t.new", "found")
		r.leave()
		r.Sluice("topic create t.late -p 1")
		r.Sluice("produce t.late", "older")

		r.restartAll()
		r.joinPattern()
		r.receives("found")
	})
}

func TestRestoredStartFollowsTheLogStart(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := &reader{Site: site.Start(t, 1, append(settings, "sluice.remote.url=file://"+t.TempDir(), "sluice.remote.upload.interval.ms=1000")...)}
		r.Sluice("topic create t -p 1 -c remote.storage.enable=true")
		r.join()
		r.commitFirstPartition()
		r.leave()
		r.Sluice("topic add-partitions t --add 1")
		r.Sluice("produce t -p 1", "deleted before", "deleted after", "kept")
		r.Sluice("topic trim t -p 1 --to 1 --yes")
		time.Sleep(settle)

		r.Sluice("topic delete t --yes")
		r.Sluice("topic restore t --yes")
		r.Sluice("topic alter t -c sluice.cleanup.suspended=false --yes")
		r.Sluice("topic trim t -p 1 --to 2 --yes")
		r.join()
		r.receives("kept")
	})
}
