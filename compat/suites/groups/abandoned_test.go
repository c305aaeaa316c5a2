//go:build synctests

package groups

import (
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// The brokers start again with clocks that are eight days later.
func TestStoppedGroupsKeepTheirOffsets(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := &reader{Site: site.Start(t, 3, append(settings, "offsets.retention.check.interval.ms=2000", "log.retention.ms=-1")...)}
		r.Sluice("topic create t -p 2")
		r.Sluice("topic create trimmed -p 3 -r 1") // Every broker leads a partition.
		r.join()
		r.commitFirstPartition()
		r.leave()
		r.Sluice("produce t -p 0", "unread")

		r.Sluice("group seek passed --topic trimmed --to start")
		r.Sluice("group seek unused --topic t --to start")
		r.Sluice("group seek moved-on --topic t --to start")
		for _, partition := range []string{"0", "1", "2"} {
			r.Sluice("produce trimmed -p "+partition, "deleted")
		}
		r.Sluice("topic trim trimmed --to end --yes")
		r.Expect(0, "no offsets have been unused", "group delete --abandoned 7d --dry-run")

		r.Stop()
		for _, b := range r.Brokers {
			bubble.SetClock(b, 8*24*time.Hour)
		}
		r.Start()
		r.Healthy()
		r.Sluice("group seek moved-on --topic trimmed --to end")
		r.Await(`^g\nmoved-on\nunused\n$`, "group list -o name")
		if metrics := r.GetAll("/metrics"); strings.Contains(metrics, `consumergroup="unused"`) {
			t.Error("an abandoned group has metrics")
		}

		r.join()
		r.receives("unread")

		r.Expect(2, "7d at the earliest", "group delete --abandoned 1d --yes")
		r.Expect(2, "no group id", "group delete g --abandoned 7d --yes")
		r.Expect(0, "no offsets have been unused", "group delete --abandoned 9d --yes")
		r.Expect(0, `^would delete the offsets of group "?moved-on"? in t: unused for 8 days\nwould delete group "?unused"?: unused for 8 days\n$`,
			"group delete --abandoned 7d --dry-run")
		r.Expect(0, "deleted the abandoned offsets of 2 groups", "group delete --abandoned 7d --yes")
		r.Expect(0, `^g\nmoved-on\n$`, "group list -o name")
		r.Expect(0, `^TOPIC.*\n(trimmed .*\n){3}$`, "group offsets moved-on")
	})
}
