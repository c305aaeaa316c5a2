//go:build synctests

package combination

import (
	"fmt"
	"slices"
	"testing"
)

// user is a way to use a subject. She reads every subject with a consumer group of her own.
type user struct {
	name string
	// read is one run of her consumer, which has started. It ends at the end of each partition.
	read func(*consumer)
	// epoch chooses the leader epoch of a commit from that of the last record and that of OffsetFetch. nil means the first.
	epoch func(ofRecord, fetched int32) int32
	// work, if set, is what she does with a queue besides the table's ordinary work.
	work func(*cell, *subject)
}

var users = []user{
	{name: "retries", work: (*cell).failEachJobOnce, read: func(c *consumer) {
		c.poll(2)
		c.commit()
		c.awaitRetention()
		c.seek(func(at position) int64 { return max(at.offset-1, 0) })
		c.finish()
	}},
	{name: "rewinds", read: func(c *consumer) {
		c.seek(func(position) int64 { return 0 })
		c.finish()
	}},
	{name: "no-epochs", read: (*consumer).finish, epoch: func(int32, int32) int32 { return -1 }},
	{name: "old-epoch", read: (*consumer).finish, epoch: func(ofRecord, fetched int32) int32 {
		if fetched < 0 { // Another client has made the first commit, and Sarama repeats its epoch.
			return ofRecord
		}
		return fetched
	}},
	{name: "never-commits", read: func(c *consumer) { c.poll(toEnd) }},
	{name: "restarts", work: (*cell).restartWorker, read: func(c *consumer) {
		for range 2 {
			c.poll(2)
			c.commit()
			c.restart()
		}
		c.finish()
	}},
	{name: "bad-run", work: (*cell).meetBadJobs, read: func(c *consumer) { // She puts the records back for her next start.
		c.finish()
		c.seek(func(at position) int64 { return at.first })
		c.commit()
		c.restart()
		c.finish()
	}},
	{name: "replays", work: (*cell).delayAndReplay, read: func(c *consumer) {
		c.finish()
		c.stop()
		c.seekGroup(-3)
		c.start()
		c.finish()
	}},
}

// userOf draws the user of a row of pairSubjects. She advances with the subject and with the cell, so a cell has different
// users, and a subject has them all.
func userOf(seed uint64, where placement, fault string, subject int) user {
	row := slices.IndexFunc(outages, func(o outage) bool { return o.name == fault })
	return users[(stream(seed, "users").IntN(len(users))+row*len(placements)+slices.Index(placements, where)+subject)%len(users)]
}

// TestEachUserMeetsEachSubject checks the draw of single seeds. Each user also meets each fault in each placement.
func TestEachUserMeetsEachSubject(t *testing.T) {
	for seed := range uint64(20) {
		met := map[string]map[string]bool{}
		for where, o := range cells() {
			for i, s := range pairSubjects {
				for _, what := range []string{s.name, fmt.Sprint(where, "/", o.name)} {
					if met[what] == nil {
						met[what] = map[string]bool{}
					}
					met[what][userOf(seed, where, o.name, i).name] = true
				}
			}
		}
		for what, names := range met {
			if len(names) != len(users) {
				t.Errorf("seed %d: %s has only the users %v", seed, what, names)
			}
		}
	}
}
