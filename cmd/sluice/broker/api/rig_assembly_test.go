package api_test

import (
	"errors"
	"log/slog"
	"testing"

	"go.uber.org/goleak"

	"github.com/sluicelog/sluice/cmd/sluice/broker/api"
	"github.com/sluicelog/sluice/cmd/sluice/broker/assembly"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/server"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
)

// TestMain gives the rig the real assembly. Package assembly imports package api, so only an external test file can
// import it.
func TestMain(m *testing.M) {
	api.Assemble = assemble
	goleak.VerifyTestMain(m)
}

func assemble(cfg *config.Resolver, fsys vfs.FS, dir string, logger *slog.Logger) (api.Assembled, error) {
	b := assembly.New(assembly.Options{
		Config: cfg, FS: fsys, Dir: dir, Clock: clock.System, Logger: logger,
		Advertise: func(*server.Conn) (string, int32) { return "broker.example", 9092 },
		TuneStore: func(o *store.Options) { o.BootID, o.Reserve = "boot", 0 },
	})
	for _, step := range []func() error{b.Recover, b.OpenMetadata, b.Start} {
		if err := step(); err != nil {
			return api.Assembled{}, errors.Join(err, b.Close())
		}
	}
	return api.Assembled{
		Broker: b.API, Store: b.Store,
		EnsureInternalTopic: b.EnsureInternalTopic, StopCoordinators: b.StopCoordinators, Close: b.Close,
	}, nil
}
