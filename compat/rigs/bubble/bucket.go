package bubble

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/network/memnet"
	"github.com/sluicelog/sluice/log/bucket"
)

// directory is a file:// store as a program reaches it: with latency, and not while it is paused or after its end.
type directory struct {
	store bucket.Store
	path  string
	p     *program
}

// wrapBucket leaves other stores alone, because they use the program's network.
func (p *program) wrapBucket(url string, store bucket.Store) bucket.Store {
	if path, ok := strings.CutPrefix(url, "file://"); ok {
		return directory{store, path, p}
	}
	if url == sharedBucketURL {
		return directory{sharedBucket.Load(), os.DevNull, p} // No file is found under that path.
	}
	return store
}

func (d directory) send() error {
	time.Sleep(memnet.Latency)
	if d.p.awaitResume(); d.p.hasEnded() {
		return errKilled
	}
	return nil
}

var errStalled = errors.New("the store accepts no change")

// sendChange is send for a request that changes the store.
func (d directory) sendChange() error {
	err := d.send()
	if err == nil && d.p.machine != nil && d.p.machine.uploadsFail.Load() {
		return errStalled
	}
	return err
}

// Put gives the object the bubble's time.
func (d directory) Put(ctx context.Context, key string, body bucket.Body) error {
	if err := d.sendChange(); err != nil {
		return err
	}
	err := d.change(ctx, key, func(ctx context.Context) error { return d.store.Put(ctx, key, body) })
	if err == nil {
		_ = os.Chtimes(filepath.Join(d.path, key), time.Time{}, time.Now()) // It may have been deleted.
	}
	return err
}

func (d directory) Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	if err := d.send(); err != nil {
		return nil, err
	}
	return d.store.Get(ctx, key, offset, length)
}

func (d directory) List(ctx context.Context, prefix string, visit func(bucket.Item) error) error {
	if err := d.send(); err != nil {
		return err
	}
	if current.history.Load().fails(prefix) {
		return errStalled
	}
	return d.store.List(ctx, prefix, visit)
}

// Delete refuses a read-only file.
func (d directory) Delete(ctx context.Context, key string) error {
	if err := d.sendChange(); err != nil {
		return err
	}
	if info, err := os.Stat(filepath.Join(d.path, key)); err == nil && info.Mode()&0o200 == 0 { // as under a hold
		return fmt.Errorf("delete %s: %w", key, os.ErrPermission)
	}
	return d.change(ctx, key, func(ctx context.Context) error { return d.store.Delete(ctx, key) })
}

func (d directory) VerifiesCRC(ctx context.Context) bool { return bucket.VerifiesCRC(ctx, d.store) }
