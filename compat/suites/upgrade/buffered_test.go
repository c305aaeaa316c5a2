//go:build upgrade

package upgrade

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/vfs"
)

// A killed broker leaves its buffered records in the write-ahead log alone. The previous release must restore them from there.
func TestRollbackAfterKillWithBufferedRecords(t *testing.T) {
	t.Parallel()
	const perKill = 200
	f := startFleet(t, release(t, oldestPeer))
	f.Must(f.createTopic("t", 1))
	b, name := f.Brokers[0], f.Path(1, "t-0", "00000000000000000000.log")
	size := func(fsys vfs.FS) int64 {
		info, err := fsys.Stat(name)
		f.Must(err)
		return info.Size()
	}
	written, onlyInWAL := 0, int64(0)
	for kills := 0; onlyInWAL == 0; kills++ { // a kill may follow right after the periodic write
		if kills == 10 {
			t.Fatal("no kill found records in the buffer")
		}
		b.SetBinary(cluster.Binary(t))
		b.Restart()
		cl := f.Connect(kgo.DefaultProduceTopic("t"), kgo.ProducerLinger(0))
		for _, n := range site.Numbers(written, written+perKill) {
			f.Must(cl.ProduceSync(t.Context(), kgo.StringRecord(n)).FirstErr())
		}
		b.Kill()
		written += perKill
		view, err := segment.WithWAL(vfs.OS(), name)
		f.Must(err)
		onlyInWAL = size(view) - size(vfs.OS())
	}
	b.SetBinary(release(t, oldestPeer))
	b.Restart()
	f.Holds("t", 0, written)
}
