package chaos

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"syscall"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/volume"
)

// powerLoss cuts the power of one, most or all brokers. They must start again without any command.
func (w *world) powerLoss() fault { return w.powerLossOf(anyReach(w.rng)) }

func (w *world) powerLossOf(r reach) fault {
	who := w.victims(r)
	volumes := map[*cluster.Broker]*volume.Volume{}
	for _, i := range who {
		volumes[w.brokers[i]] = w.machines[i].volume
	}
	loss := anyLoss(w.rng)
	if err := cutPower(volumes, loss); err != nil {
		w.t.Fatal(err)
	}

	return fault{
		what:   fmt.Sprintf("power loss of %v, which keeps %.0f%% of the unflushed sectors", who, 100*loss.Kept),
		lasts:  w.upTo(3 * time.Second),
		goesOn: w.spares(len(who)),
		undo:   func() { w.start(who...) },
	}
}

func anyLoss(rng *rand.Rand) volume.Loss {
	return volume.Loss{Kept: []float64{0, 0, 0.3, 0.7, 0.95}[rng.IntN(5)], Seed: rng.Uint64()}
}

// cutPower ends running brokers together, and mounts what is left of their volumes. The devices stop before the processes,
// so a broker gets no chance to sync.
func cutPower(volumes map[*cluster.Broker]*volume.Volume, loss volume.Loss) (err error) {
	if loss.Kept > 0 {
		for _, v := range volumes {
			err = errors.Join(err, v.WriteBack(loss.Seed))
		}
	}
	for _, v := range volumes {
		err = errors.Join(err, v.CutPower(loss))
	}
	for b := range volumes {
		if b.Running() {
			b.Signal(syscall.SIGKILL)
		} else {
			err = errors.Join(err, fmt.Errorf("the broker on %s had ended before the power loss: %w", b.Address(), b.Wait()))
		}
	}
	for b, v := range volumes {
		err = errors.Join(err, v.Reboot(b.Kill))
	}
	return err
}
