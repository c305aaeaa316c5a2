package store

import (
	"path"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/vfs"
)

// Retention syncs the producer state before it deletes segments. Seals that were queued earlier come after it.
func TestLateSealKeepsSyncedProducerState(t *testing.T) {
	for rolls := int32(1); rolls <= 2; rolls++ {
		faults := vfs.Inject(vfs.PowerLoss(1))
		o := testOptions(t, faults, clock.NewManual(testStart))
		o.Manual = true
		s := openStore(t, o)
		l := openLog(t, s, 1, Config{})
		for sequence := range rolls {
			appendTo(t, l, produced(1, sequence, false, "v"))
			noError(t, l.Roll())
		}
		commitAll(t, l)

		l.dirMu.Lock()
		noError(t, l.saveProducers())
		l.dirMu.Unlock()

		unsynced := false
		faults.Hook(func(op vfs.Op, name string) error {
			if strings.HasPrefix(path.Base(name), sidecarName(l.EndOffset(), sidecarExt)) && op&(vfs.OpWrite|vfs.OpSync) != 0 {
				unsynced = op == vfs.OpWrite
			}
			return nil
		})
		s.janitor.sealReady()
		faults.Clear()

		if !l.list.Local()[rolls-1].Sealed() {
			t.Errorf("%d rolls: the last one is not sealed", rolls)
		}
		if unsynced {
			t.Errorf("%d rolls: a seal has replaced the synced producer state with an unsynced file", rolls)
		}
		closeStore(t, s)
	}
}
