package bubble

import (
	"os"
	"strings"
	"sync"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/log/vfs"
	"github.com/sluicelog/sluice/replica/member"
)

// SlowSyncs delays each sync of a topic's segments until the broker is restarted. The broker needs sluice.wal.max.bytes=0.
// Other syncs stay fast, because they hold a mutex, under which a sleep would stop the clock.
func SlowSyncs(b *cluster.Broker, topic string, delay time.Duration) {
	m := current.machine(b.DataDir())
	m.mu.Lock()
	defer m.mu.Unlock()

	m.disk.budget.Hook(func(op vfs.Op, name string) error {
		if op == vfs.OpSync && strings.Contains(name, "/"+topic+"-") && strings.HasSuffix(name, ".log") {
			time.Sleep(delay)
		}
		return nil
	})
}

// LimitDisk lets a broker sync a topic's segments at a rate in bytes per second, until it is restarted. Every other partition
// then waits for the same commit rounds. The broker needs sluice.wal.max.bytes=0.
func LimitDisk(b *cluster.Broker, topic string, rate int64) {
	m := current.machine(b.DataDir())
	m.mu.Lock()
	defer m.mu.Unlock()

	d := &limitedDisk{rate: rate, synced: make(map[string]int64)}
	m.disk.budget.Hook(func(op vfs.Op, name string) error {
		switch ofTopic := strings.Contains(name, "/"+topic+"-") && strings.HasSuffix(name, ".log"); {
		case op == vfs.OpWrite && ofTopic:
			d.watch(name)
		case op == vfs.OpSync && ofTopic:
			time.Sleep(d.book(name))
		case op == vfs.OpSyncFS:
			time.Sleep(d.book(""))
		}
		return nil
	})
}

// limitedDisk writes one file after the other.
type limitedDisk struct {
	rate int64

	mu     sync.Mutex
	synced map[string]int64 // the size of each file
	freeAt time.Time
}

func (d *limitedDisk) watch(name string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, known := d.synced[name]; !known {
		d.synced[name] = sizeOf(name)
	}
}

// book returns how long a sync of one file takes, or of all if only is empty.
func (d *limitedDisk) book(only string) time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()

	var bytes int64
	for name, synced := range d.synced {
		if only == "" || only == name {
			d.synced[name] = sizeOf(name)
			bytes += max(d.synced[name]-synced, 0)
		}
	}
	if bytes == 0 {
		return 0
	}

	wait := max(time.Until(d.freeAt), 0) + time.Duration(bytes*int64(time.Second)/d.rate)
	d.freeAt = time.Now().Add(wait)
	return wait
}

// sizeOf returns 0 for a file that was deleted.
func sizeOf(name string) int64 {
	info, err := os.Stat(name)
	if err != nil {
		return 0
	}
	return info.Size()
}

// SlowProbe delays each sync of a broker's disk probe until the broker is restarted, as a long queue in the device does.
func SlowProbe(b *cluster.Broker, delay time.Duration) {
	m := current.machine(b.DataDir())
	m.mu.Lock()
	defer m.mu.Unlock()

	m.disk.budget.Hook(func(op vfs.Op, name string) error {
		if op == vfs.OpSync && strings.HasSuffix(name, member.ProbeFile) {
			time.Sleep(delay)
		}
		return nil
	})
}
