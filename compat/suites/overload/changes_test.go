//go:build synctests

package overload

import (
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

// TestLeaderChangesWhileWritersWait requires that each record is stored once, and that no ticket outlasts the change.
func TestLeaderChangesWhileWritersWait(t *testing.T) {
	for name, change := range map[string]func(*rig){
		"the leader stops": func(r *rig) { r.Stop(1) },
		"another leader":   func(r *rig) { r.Sluice("partition leader bulk/0 2") },
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				r := startLedByFirst(t)

				const length = 2 * time.Second
				began := time.Now()
				await := r.begin(lasting(length, 8, -1, 256<<10))
				time.Sleep(length / 4)
				change(r)
				await()
				if took := time.Since(began); took > 5*length {
					t.Errorf("the load took %v, and the disks need %v", took, length)
				}
			})
		})
	}
}
