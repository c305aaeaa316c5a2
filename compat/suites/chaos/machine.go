package chaos

import (
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/volume"
)

// machine is the disk and the wall clock of a broker. Both outlive the broker's processes.
type machine struct {
	dir string

	volume   *volume.Volume // at the data directory; nil if noVolume says why
	noVolume error
	clock    *cluster.Clock // nil if noClock says why
	noClock  error
}

func anyFileSystem(rng *rand.Rand) volume.FileSystem {
	return []volume.FileSystem{volume.Ext4, volume.XFS}[rng.IntN(2)]
}

func newMachine(t *testing.T, kind volume.FileSystem) *machine {
	m := &machine{dir: t.TempDir()}
	if err := os.Mkdir(m.dataDir(), 0o755); err != nil {
		t.Fatal(err)
	}

	m.clock, m.noClock = cluster.NewClock(t)
	if m.noClock != nil {
		t.Logf("the clock will not jump: %v", m.noClock)
	}

	m.volume, m.noVolume = volume.New(volume.Options{Dir: m.dataDir(), FileSystem: kind, Bytes: diskSize << 20, Volatile: true})
	if m.noVolume != nil {
		t.Logf("the power will not fail: %v", m.noVolume)
		return m
	}
	t.Cleanup(func() {
		if err := m.volume.Close(); err != nil {
			t.Error(err)
		}
	})
	return m
}

func (m *machine) dataDir() string { return filepath.Join(m.dir, "data") }

// host returns the options of a broker on the machine.
func (m *machine) host(o cluster.Options) cluster.Options {
	o.Dir = m.dir
	if m.clock != nil {
		o.Binary = m.clock.Binary
		o.Overrides = append(o.Overrides, anyTimestamp)
	}
	return o
}

// onMachine returns the options of a place's broker. In a world with machines, the first call creates the place's machine.
func (w *world) onMachine(place int, o cluster.Options) cluster.Options {
	if w.machines == nil {
		return o
	}

	m := w.machines[place]
	if m == nil {
		m = newMachine(w.t, anyFileSystem(w.rng))
		requires(w.t, errors.Join(m.noVolume, m.noClock))
		w.t.Logf("the disk of %d has %s", place, m.volume.FileSystem)
		w.machines[place] = m
	}
	return m.host(o)
}

func requires(t *testing.T, missing error) {
	t.Helper()
	if missing != nil {
		cluster.SkipUnlessRequired(t, "this fault is not possible here: %v", missing)
	}
}

// reach is how many brokers a fault hits.
type reach int

const (
	oneBroker reach = iota
	mostBrokers
	allBrokers
)

func anyReach(rng *rand.Rand) reach {
	return []reach{oneBroker, oneBroker, mostBrokers, allBrokers}[rng.IntN(4)]
}

// victims draws the places that a fault hits.
func (w *world) victims(r reach) []int {
	return w.some([]int{oneBroker: 1, mostBrokers: w.size()/2 + 1, allBrokers: w.size()}[r])
}
