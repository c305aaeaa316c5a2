//go:build synctests

package bubble

import (
	"errors"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/kafkaproto/network/memnet"
	"github.com/sluicelog/sluice/log/iolock"
	"github.com/sluicelog/sluice/log/vfs"
)

// TrackWrites enables PowerOff for the brokers that start afterwards. The seed chooses what a power loss takes.
func TrackWrites(seed uint64) {
	current.mu.Lock()
	defer current.mu.Unlock()
	current.powerSeed = &seed
}

// TrackWritesOf is TrackWrites for the next starts of one broker.
func TrackWritesOf(b *cluster.Broker, seed uint64) {
	first := current.machine(b.DataDir())
	for _, m := range []*machine{first, first.wal} {
		m.mu.Lock()
		m.powerSeed = &seed
		m.mu.Unlock()
	}
}

// PowerOff kills brokers at the same moment, and takes any part of what they have not synced.
func PowerOff(t testing.TB, brokers ...*cluster.Broker) {
	t.Helper()
	PowerOffDisks(t, DataDisk|WALDisk, brokers...)
}

// Disks selects among the disks of a broker.
type Disks uint8

// WALDisk is used only after Broker.SeparateWAL.
const (
	DataDisk Disks = 1 << iota
	WALDisk
)

// PowerOffDisks is PowerOff for some disks. On the others, what is not synced stays at risk.
func PowerOffDisks(t testing.TB, disks Disks, brokers ...*cluster.Broker) {
	t.Helper()
	for _, b := range brokers {
		b.Kill()
	}
	for _, b := range brokers {
		m := current.machine(b.DataDir())
		var errs []error
		if disks&DataDisk != 0 {
			errs = append(errs, m.losePower())
		}
		if _, err := os.Stat(m.wal.dir); err == nil && disks&WALDisk != 0 {
			errs = append(errs, m.wal.losePower())
		}
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
}

// KillAtSync kills a running broker as it begins its nth sync from now. What it has sent still arrives. Syncs take no time
// in a bubble, so only this puts a PowerOff between a write and its sync.
func KillAtSync(b *cluster.Broker, n int) { current.machine(b.DataDir()).killAtSync(n) }

// Cut stops all bytes between a broker and some others until heal is called. Clients still reach both sides.
func Cut(b *cluster.Broker, others ...*cluster.Broker) (heal func()) {
	set := func(cut bool) {
		for _, other := range others {
			if other != b {
				current.net.SetCut(b.DataDir(), other.DataDir(), cut)
				current.net.SetCut(other.DataDir(), b.DataDir(), cut)
			}
		}
	}
	set(true)
	return func() { set(false) }
}

// SetDisk gives a broker a disk of a capacity, of which other programs use some bytes. It applies at once and after restarts.
func SetDisk(b *cluster.Broker, capacity, foreign int64) {
	current.machine(b.DataDir()).setCapacity(capacity, foreign)
}

// UseVolume puts a broker's data directory on a volume until the broker is restarted, with a page cache and a journal
// like those of XFS. Only segments and the write-ahead log wait for the volume, because the locks above them are of package
// iolock. Other files just use it up.
func UseVolume(b *cluster.Broker, v Volume) {
	iolock.BlockDurably()

	m := current.machine(b.DataDir())
	m.mu.Lock()
	defer m.mu.Unlock()

	m.disk.device.Store(&device{Volume: v, files: make(map[string]*cachedFile)})
}

// SetWALDisk is SetDisk for the disk of Broker.WALDir.
func SetWALDisk(b *cluster.Broker, capacity, foreign int64) {
	current.machine(b.DataDir()).wal.setCapacity(capacity, foreign)
}

// FailWALDisk fails every sync of the disk of Broker.WALDir until the broker is restarted.
func FailWALDisk(b *cluster.Broker) { current.machine(b.DataDir()).wal.failSyncs() }

// SetClock sets a broker's wall clock ahead of the test's, in whole seconds. The first call takes effect at the broker's next
// start, and later calls at once. Logins, certificates and the times of files keep the test's clock.
func SetClock(b *cluster.Broker, ahead time.Duration) {
	m := current.machine(b.DataDir())
	m.clockOffset.CompareAndSwap(nil, new(atomic.Int64))
	m.clockOffset.Load().Store(int64(ahead / time.Second))
}

// StallUploads fails every write and deletion of some brokers in a file:// store. They can still read it.
func StallUploads(brokers ...*cluster.Broker) {
	for _, b := range brokers {
		current.machine(b.DataDir()).uploadsFail.Store(true)
	}
}

// Traffic returns what was sent since its last call: between brokers, by clients and commands, and to them.
func Traffic() (peers, requests, responses memnet.Traffic) {
	for link, sent := range current.net.TakeTraffic() {
		sum := &peers
		if link[0] == clients {
			sum = &requests
		} else if link[1] == clients {
			sum = &responses
		}
		sum.Writes, sum.Bytes = sum.Writes+sent.Writes, sum.Bytes+sent.Bytes
	}
	return peers, requests, responses
}

// SlowSyncFS delays each sync of a broker's whole file system until the broker is restarted, as many new files do.
func SlowSyncFS(b *cluster.Broker, delay time.Duration) {
	iolock.BlockDurably()

	m := current.machine(b.DataDir())
	m.mu.Lock()
	defer m.mu.Unlock()

	m.disk.budget.Hook(func(op vfs.Op, _ string) error {
		if op == vfs.OpSyncFS {
			time.Sleep(delay)
		}
		return nil
	})
}
