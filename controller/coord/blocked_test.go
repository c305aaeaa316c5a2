package coord_test

import (
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/coord"
)

// TestBlockedShardRedirects checks that a request does not queue behind a blocked worker once leadership has moved.
func TestBlockedShardRedirects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, func(o *coord.Options[cmd, string]) { o.Workers = 1 })
		r.rt.Load(0)
		synctest.Wait()
		release := make(chan struct{})
		defer close(release)
		r.rt.Inspect(0, func(coord.Machine[cmd, string]) {}, func(bool) { <-release })
		synctest.Wait()

		r.open = kerr.NotCoordinator
		r.rt.Unload(0, kerr.NotCoordinator)
		r.want(r.do("get", "k"), "error 16")
	})
}
