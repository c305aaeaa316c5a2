package node

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/log/vfs"
)

// TestStopWithHungDisk: a broker whose disk answers no more gives up at the end of its time, and says what it waited for.
func TestStopWithHungDisk(t *testing.T) {
	static, _, err := config.NewStatic(config.Layer{Name: "test", Values: map[string]string{
		"listeners": "PLAINTEXT://127.0.0.1:0", "sluice.http.listeners": "127.0.0.1:0", "offsets.topic.num.partitions": "4",
	}})
	if err != nil {
		t.Fatal(err)
	}
	var log output
	disk := vfs.Inject(vfs.OS())
	n, err := Start(t.Context(), Options{Static: static, Dir: t.TempDir(), Logger: slog.New(slog.NewTextHandler(&log, nil)), fs: disk})
	if err != nil {
		t.Fatal(err)
	}
	thaw := make(chan struct{})
	disk.Hook(func(op vfs.Op, _ string) error {
		if op&(vfs.OpWrite|vfs.OpSync|vfs.OpSyncFS|vfs.OpSyncDir|vfs.OpCreate) != 0 {
			<-thaw
		}
		return nil
	})
	ctx, cancel := context.WithTimeout(context.Background(), 300*time.Millisecond)
	defer cancel()
	err = n.Stop(ctx)
	if err == nil || !strings.Contains(err.Error(), "waiting for the") || !strings.Contains(log.String(), "graceful shutdown timed out") {
		t.Errorf("%v, log:\n%s", err, log.String())
	}
	close(thaw)
	<-n.ended
}
