package ownership

import (
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/remotetest"
)

func TestOnlyCurrentMetadataAdvisesAClaim(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := new(remotetest.Bucket)
		c := newCluster(t).start(store)
		c.after(5*time.Second, Owned)
		image := c.image.Load()
		var confirmed atomic.Bool
		node := Start(NewGuard(store, bubbleClock{clock.System}), Options{
			Settings: settings, Clock: bubbleClock{clock.System}, Logger: slog.New(slog.DiscardHandler),
			Image: func() *meta.Image { return image }, Active: func() bool { return false },
			Refresh: func(done func(error)) {
				if confirmed.Load() {
					done(nil)
				}
			},
		})
		defer node.Close()
		for _, current := range []bool{false, true} {
			confirmed.Store(current)
			c.after(5*interval, Owned)
			if got := node.Status(); got.Problem == "" || strings.Contains(got.Problem, "remote claim") != current {
				t.Errorf("with confirmed metadata %t: %+v", current, got)
			}
		}
	})
}
