package manifest

import (
	"testing"

	"github.com/sluicelog/sluice/controller/config"
)

func TestEndedSuspensionIsNoDifference(t *testing.T) {
	wanted := map[string]string{config.CleanupSuspendedKey: "false"}
	for want, current := range []map[string]string{{}, {config.CleanupSuspendedKey: "true"}} {
		if changes, ops := (Change{}).differences("", current, wanted); len(changes) != want || len(ops) != want {
			t.Errorf("%v has the changes %+v, want %d", current, changes, want)
		}
	}
}
