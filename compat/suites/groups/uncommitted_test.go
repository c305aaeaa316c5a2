package groups

import (
	"regexp"
	"strings"
	"testing"
)

func TestDescribeNamesTheRecordsThatAGroupMaySkip(t *testing.T) {
	eachProtocol(t, 1, func(r *reader) {
		r.Sluice("topic add-partitions t --total 4")
		r.Sluice("produce t -p 1", "old 1")
		r.Sluice("produce t -p 3", "old 3")
		r.join()
		r.commitFirstPartition()
		r.Expect(0, `no offset in t/1.* t/3, .* 2 records there\n.*stop the members and run`, "group describe g")
		r.leave()

		r.Sluice("produce t -p 1", "meanwhile")
		out := r.Expect(0, `(?s)Set the missing offsets before.* 3 records there`, "group describe g")
		advice := regexp.MustCompile(`sluice (group seek .*)`).FindStringSubmatch(out)
		r.Sluice(advice[1])
		if out := r.Expect(0, "Start a consumer", "group describe g"); strings.Contains(out, "problem:") {
			r.T.Errorf("after the advised command:\n%s", out)
		}

		r.join()
		r.receives("old 1", "old 3", "meanwhile")
	})
}
