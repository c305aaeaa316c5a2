package assembly

import (
	"github.com/sluicelog/sluice/cmd/sluice/broker/access/clienthistory"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/memory"
)

// openClientHistory returns nil if the node keeps none. The history is no feature, because it must outlast the server,
// and features stop before it.
func (b *Broker) openClientHistory() *clienthistory.Recorder {
	static := b.o.Config.Static()
	if b.o.Simulation != nil || static.Get("process.roles") == "controller" {
		return nil
	}
	if !static.Authorization().ClientHistory {
		if err := clienthistory.Discard(b.o.FS, b.o.Dir); err != nil {
			b.o.Logger.Warn("failed to delete the client history", "error", err)
		}
		return nil
	}

	o := clienthistory.Options{
		Clock: b.o.Clock, Logger: b.o.Logger, FS: b.o.FS, Dir: b.o.Dir, Image: b.Controller.Image,
		LimitBytes: min(clienthistory.MaxBytes, int64(memory.MaxDecoded()/4)), PreviousRun: b.Controller.PreviousRun(),
		Followed: func() string { return b.o.Config.Layers().BrokerText(config.RegistryFollowKey) },
	}
	if b.o.Cluster != nil {
		o.Run = b.o.Cluster.Incarnation
	}
	return clienthistory.Open(o)
}
