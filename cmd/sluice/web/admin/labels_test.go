package admin

import (
	"testing"
	"unicode/utf8"

	"github.com/sluicelog/sluice/controller/group"
)

// The test covers every id of up to five pieces, chosen so that ids and escape sequences overlap.
func TestGroupLabelsAreDistinct(t *testing.T) {
	pieces := []string{"\xe9", "\xff", `\`, "xe9", "?", "\uFFFD"}
	groups := []group.GroupStats{{}}
	for length, from := 0, 0; length < 5; length++ {
		shorter := groups[from:]
		from = len(groups)
		for _, g := range shorter {
			for _, piece := range pieces {
				groups = append(groups, group.GroupStats{Group: g.Group + piece})
			}
		}
	}
	owners := make(map[string]string)
	for i, label := range groupLabels(groups) {
		id := groups[i].Group
		if !utf8.ValidString(label) || utf8.ValidString(id) && label != id {
			t.Fatalf("group %q has label %q", id, label)
		}
		if other, ok := owners[label]; ok {
			t.Fatalf("groups %q and %q share label %q", id, other, label)
		}
		owners[label] = id
	}
}
