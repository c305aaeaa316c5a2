package tiering

import (
	"testing"
	"time"

	"github.com/sluicelog/sluice/log/remotetest"
	"github.com/sluicelog/sluice/log/store"
)

// A follower that resumes after a pause appends the entries that were in flight, while its first snapshot is being checked.
func TestLogThatGrewAfterItsCheckIsCheckedAgain(t *testing.T) {
	for name, readable := range map[string]bool{"readable manifest": true, "hung store": false} {
		t.Run(name, func(t *testing.T) {
			withRig(t, nil, func(r *rig) {
				r.produce(100)
				r.awaitUpload(2 * interval)
				r.service.Close()
				l, snapshot := r.partition().Log(), &store.Manifest{Next: 1000, Remote: r.pointer()}
				allowsSoon := func() bool {
					if r.confirmer.MayReplace(l, snapshot) {
						r.t.Fatalf("a snapshot may replace the log before it is checked up to %d", l.EndOffset())
					}
					time.Sleep(replaceResultLasts / 10)
					return r.confirmer.MayReplace(l, snapshot)
				}

				if !allowsSoon() {
					r.t.Fatal("the first check does not pass")
				}

				if !readable {
					r.bucket.SetFaults(func(remotetest.Op, string) remotetest.Fault { return remotetest.Fault{Hang: true} })
				}
				r.produce(1)
				if got := allowsSoon(); got != readable {
					r.t.Errorf("MayReplace returns %t after the log grew", got)
				}
			})
		})
	}
}
