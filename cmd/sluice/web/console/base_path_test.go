package console

import (
	"maps"
	"slices"
	"testing"

	"github.com/sluicelog/sluice/controller/config"
)

// TestBasePathHidesNoRoute keeps the routes that the setting rejects complete.
func TestBasePathHidesNoRoute(t *testing.T) {
	key, _ := config.BrokerKey("sluice.http.base.path")
	enabled := unless(false, "")
	rejected := slices.AppendSeq([]string{"sluice", "//a", "/a//", "/a/../b", "/a b", "/{a}", "/a?b", "https://a/b", "/api/a", "/login"},
		maps.Keys(dialogs(enabled, enabled)))
	for _, s := range sections[1:] {
		rejected = append(rejected, s.URL)
	}
	for _, path := range rejected {
		if _, err := key.Parse(path); err == nil {
			t.Errorf("%s is accepted", path)
		}
	}
	for _, path := range []string{"", "/", "/sluice", "/sluice/", "/tools/topics", "/topics.eu-1"} {
		if _, err := key.Parse(path); err != nil {
			t.Error(err)
		}
	}
}
