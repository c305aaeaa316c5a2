package security

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// The controller's own settings say nothing about logins.
func TestControllerHidesNamesIfBrokersNeedLogins(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := cluster.Options{ReadyWithin: site.Patience, Overrides: []string{secretFile(t, "only"), plaintextController}}
		controllers, brokers := cluster.NewSeparate(t, 1, 1, o)
		cluster.StartAll(t, append(controllers, brokers...))
		s := site.Of(t, brokers...)
		s.Await("", "topic create payroll -p 1 --if-not-exists")

		awaitRemoteScrape := func(want int) {
			t.Helper()
			s.Eventually(func() error {
				req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+controllers[0].HTTP()+"/metrics", nil)
				site.Must(t, err)
				req.Header.Set("X-Forwarded-For", "192.0.2.7")
				resp, err := process.HTTPClient(nil).Do(req)
				if err != nil {
					return err
				}

				body, err := io.ReadAll(resp.Body)
				if named := strings.Contains(string(body), "payroll"); resp.StatusCode != want || named != (want == http.StatusOK) {
					err = fmt.Errorf("status %d, want %d; names the topic: %v", resp.StatusCode, want, named)
				}
				return errors.Join(err, resp.Body.Close())
			})
		}
		awaitRemoteScrape(http.StatusOK)

		brokers[0].Override("sasl.enabled.mechanisms=SCRAM-SHA-256")
		brokers[0].Override(fmt.Sprintf("listeners=PLAINTEXT://%s,SASL_PLAINTEXT://%s", brokers[0].Address(), cluster.FreeAddress(t)))
		brokers[0].Override(plaintextController + ",SASL_PLAINTEXT:SASL_PLAINTEXT")
		brokers[0].Restart()
		awaitRemoteScrape(http.StatusForbidden)
		s.Responds(controllers[0].HTTP(), "/metrics", http.StatusOK, "payroll")
	})
}
