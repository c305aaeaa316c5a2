package node

import (
	"errors"
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/jobs"
)

func TestControllerListenerIsRetriedOnlyAfterSystemErrors(t *testing.T) {
	for err, want := range map[error]bool{
		fmt.Errorf("read the keystore: %w", syscall.EMFILE): true,
		errors.New("no keystore is set"):                    false,
	} {
		woken := false
		r := listenerRetry{tracker: jobs.NewTracker(clock.System), wake: func(time.Duration) { woken = true }}
		r.reportController(config.Listener{Name: "CONTROLLER"}, err)
		r.reset()

		reported := len(r.tracker.Failures()) > 0
		due := len(r.controllers) > 0
		if woken != want || due != want || reported != want {
			t.Errorf("%v: woken %t, due %t, reported %t", err, woken, due, reported)
		}
	}
}
