package sluicetest

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/node"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/log/vfs"
)

var errKilled = errors.New("the test killed this broker")

// broker is the part of a node that outlives its restarts.
type broker struct {
	id                 int
	address, http, dir string
	registry           string // host:port
	static             *config.Static
	wrap               func(id int, under vfs.FS) vfs.FS // may be nil
	log                logTail
	killed             atomic.Bool
	node               *node.Node // nil while the broker is down
}

func (b *broker) start(ctx context.Context, t testing.TB) (err error) {
	b.killed.Store(false)
	b.node, err = node.Start(ctx, node.Options{
		Static: b.static, Dir: b.dir, Logger: slog.New(slog.NewTextHandler(&b.log, nil)), Version: "sluicetest", WrapFS: b.wrapFS,
		OnFailed: func(err error) {
			if !b.killed.Load() && b.wrap == nil {
				t.Errorf("sluicetest: broker %d failed: %v", b.id, err)
			}
		},
	})
	return err
}

// wrapFS returns a file system that rejects all changes once the broker is killed.
func (b *broker) wrapFS(under vfs.FS) vfs.FS {
	under = vfs.Unsynced(under)
	if b.wrap != nil {
		under = b.wrap(b.id, under)
	}
	fsys := vfs.Inject(under)
	fsys.Hook(func(op vfs.Op, _ string) error {
		if b.killed.Load() && op&(vfs.OpOpen|vfs.OpRead|vfs.OpReadDir) == 0 {
			return errKilled
		}
		return nil
	})
	return fsys
}

func (b *broker) stop() error {
	if b.node == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	err := b.node.Stop(ctx)
	b.node = nil
	return err
}

// kill closes the connections before it fails the disk, so that no client or peer sees a storage error.
func (b *broker) kill() {
	if b.node == nil {
		return
	}
	_ = b.node.Disconnect()
	b.killed.Store(true)
	_ = b.stop() // It reports the rejected writes.
}

const logTailBytes = 16 << 10

// logTail keeps the end of a broker's log.
type logTail struct {
	mu   sync.Mutex
	text []byte
}

func (l *logTail) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.text = append(l.text, p...)
	l.text = l.text[max(0, len(l.text)-logTailBytes):]
	return len(p), nil
}

func (l *logTail) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return string(l.text)
}
