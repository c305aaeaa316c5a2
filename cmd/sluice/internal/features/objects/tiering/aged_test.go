package tiering

import (
	"testing"

	"github.com/sluicelog/sluice/log/bucket"
)

func TestAgedManifest(t *testing.T) {
	manifest := func(term, counter uint64, modifiedMs int64) entry {
		return entry{name: bucket.Name{Term: term, Counter: counter}, manifest: true, modifiedMs: modifiedMs}
	}
	first, second, own := manifest(1, 2, 10), manifest(2, 1, 20), manifest(9, 1, 30)
	restored := manifest(5, FirstRewritten+1, 25)
	late := second
	late.late = true

	for name, c := range map[string]struct {
		listing []entry
		aged    Aged
		want    bucket.Name
	}{
		"no backup":         {listing: []entry{first, second, own}},
		"stated":            {listing: []entry{first, second, own}, aged: Aged{Manifest: second.name}, want: second.name},
		"already deleted":   {listing: []entry{second, own}, aged: Aged{Manifest: first.name}},
		"late":              {listing: []entry{first, late, own}, aged: Aged{Manifest: late.name}},
		"before a restore":  {listing: []entry{first, restored, own}, aged: Aged{Manifest: first.name}},
		"of a restore":      {listing: []entry{first, restored, own}, aged: Aged{Manifest: restored.name}, want: restored.name},
		"untiered":          {listing: []entry{first, second, own}, aged: Aged{UntieredMs: 30}, want: second.name},
		"without its times": {listing: []entry{manifest(1, 2, -1), own}, aged: Aged{UntieredMs: 30}},
	} {
		if got := agedManifest(c.listing, c.aged); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}
