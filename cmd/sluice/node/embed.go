package node

import (
	"cmp"
	"errors"
	"io/fs"
	"log/slog"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/network"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/vfs"
)

// Machine is what a broker uses besides its data directory. A zero field means the real one.
type Machine struct {
	Network network.Network
	// Clock drives replication, the logs and the features. Deadlines of connections follow package time.
	Clock clock.Clock
	// BootID changes when the page cache is lost.
	BootID string
	// WrapBucket wraps the store of sluice.remote.url, whose value it receives.
	WrapBucket func(url string, store bucket.Store) bucket.Store
	// ControlGroups replaces the root directory, from whose proc and sys the broker reads its CPU limit and its disk reads.
	ControlGroups fs.FS
}

func (m Machine) clock() clock.Clock { return cmp.Or(m.Clock, clock.System) }

// setDefaults fills in the options that an embedding program may omit.
func (o *Options) setDefaults() (err error) {
	if o.Dir == "" {
		return errors.New("no data directory: set Options.Dir")
	}
	if o.Logger == nil {
		o.Logger = slog.Default()
	}
	if o.Static == nil {
		if o.Static, _, err = config.NewStatic(); err != nil {
			return err
		}
	}
	if o.fs == nil {
		o.machineFS = vfs.OS()
		o.fs = dataFS(*o)
	}
	if o.WrapFS != nil {
		o.fs = o.WrapFS(o.fs)
	}
	return nil
}

// Disconnect permanently closes all client and peer connections without transferring leadership, so that the broker
// appears to have crashed. Call Stop afterwards, not concurrently, to release its resources.
func (n *Node) Disconnect() error {
	var err error
	if n.cluster != nil {
		err = n.cluster.tcp.Close()
	}
	n.serving = false
	return errors.Join(err, n.server.Close())
}
