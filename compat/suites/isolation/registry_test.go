//go:build synctests

package isolation

import (
	"net/http"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// A script or a serializer may send only one request, and release 0.8 served it.
func TestLatestSchemaWithoutPeers(t *testing.T) {
	for _, fault := range []string{"killed", "vanished"} {
		t.Run(fault, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s := start(t, 3)
				register(s, 3, "s")
				checkLatest(s, false)

				for _, b := range s.Brokers[:2] {
					if fault == "killed" {
						b.Kill()
					} else {
						bubble.Vanish(b)
					}
				}

				checkLatest(s, true)
				s.Expect(0, "string", "schema get s --schema-registry "+s.Brokers[2].RegistryURL())
			})
		})
	}
}

func checkLatest(s *site.Site, outdated bool) {
	s.T.Helper()

	resp, err := process.HTTPClient(nil).Get(s.Brokers[2].RegistryURL() + "/subjects/s/versions/latest")
	s.Must(err)
	s.Must(resp.Body.Close())

	marked := resp.Header.Get("Sluice-Incomplete") != ""
	if resp.StatusCode != http.StatusOK || marked != outdated {
		s.T.Errorf("status %d, want 200; marked as outdated: %t, want %t", resp.StatusCode, marked, outdated)
	}
}
