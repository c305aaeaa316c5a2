//go:build upgrade

package upgrade

import (
	"net/http"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// TestRegistryWaitsForLevel6 uses the registry before the upgrade is finalized.
func TestRegistryWaitsForLevel6(t *testing.T) {
	t.Parallel()
	previous, current := release(t, 2), cluster.Binary(t)
	f := &fleet{site.New(t, 1, cluster.Options{Binary: previous, Registry: true, Overrides: []string{"sluice.http.listeners="}})}
	f.startAll()
	b := f.Brokers[0]
	register := func(status int, want string) {
		t.Helper()
		f.Responds(strings.TrimPrefix(b.RegistryURL(), "http://"), "/subjects", http.StatusOK, "[]")
		got, body, err := site.Request(http.MethodPost, strings.TrimPrefix(b.RegistryURL(), "http://")+"/subjects/s/versions", `{"schema":"\"int\""}`)
		if got != status || !strings.Contains(body, want) {
			t.Fatalf("status %d, %s, %v", got, body, err)
		}
	}
	f.replace(b, current, false)
	register(http.StatusUnprocessableEntity, "sluice cluster upgrade")
	if got := f.upgrade(); got.exit != 0 {
		t.Fatalf("cluster upgrade: %+v", got)
	}
	register(http.StatusOK, `"id":1,`)
}
