//go:build synctests

package isolation

import (
	"net/http"
	"testing"

	"github.com/sluicelog/sluice/compat/internal/bubble"
	"github.com/sluicelog/sluice/compat/internal/process"
	"github.com/sluicelog/sluice/compat/internal/site"
)

func TestLatestSchemaWithoutPeers(t *testing.T) {
	for fault, first := range map[string]int{"isolated": http.StatusInternalServerError, "survivor": http.StatusOK} {
		t.Run(fault, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s := start(t, 3)
				for _, subject := range []string{"s", "other"} {
					register(s, 3, subject)
				}
				if fault == "isolated" {
					bubble.Cut(s.Brokers[2], s.Brokers...)
				} else {
					s.Brokers[0].Kill()
					s.Brokers[1].Kill()
				}

				for i, want := range []int{first, http.StatusOK, http.StatusOK} {
					checkLatest(s, i, want)
				}
				s.Expect(0, "string", "schema get other --schema-registry "+s.Brokers[2].RegistryURL())
			})
		})
	}
}

func checkLatest(s *site.Site, attempt, want int) {
	resp, err := process.HTTPClient(nil).Get(s.Brokers[2].RegistryURL() + "/subjects/s/versions/latest")
	s.Must(err)
	s.Must(resp.Body.Close())

	marked := resp.Header.Get("Sluice-Incomplete") != ""
	if resp.StatusCode != want || marked != (want == http.StatusOK) {
		s.T.Errorf("attempt %d: status %d, want %d; marked as outdated: %t", attempt+1, resp.StatusCode, want, marked)
	}
}
