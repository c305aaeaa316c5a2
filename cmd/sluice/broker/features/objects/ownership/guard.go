package ownership

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"sync/atomic"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/bucket"
)

// Guard is a bucket.Store whose writes and deletions fail with bucket.ErrNotOwner outside the lease. It has no lease
// until a Service runs.
type Guard struct {
	store bucket.Store
	clock clock.Clock
	lease atomic.Pointer[lease]
	// directory is set by Start, before the first lease.
	directory bool
}

// lease is a token that was read. It is compared with the metadata at each use, because the image may lag the store.
type lease struct {
	clock.Lease
	token  string
	tenure uint64
	image  func() *meta.Image
}

// NewGuard guards a store.
func NewGuard(store bucket.Store, c clock.Clock) *Guard { return &Guard{store: store, clock: c} }

// Owned reports whether this broker may write objects, and delete objects or the local segments that they replace.
// It does not block, and is false for a nil Guard.
func (g *Guard) Owned() bool { return g.Tenure() != 0 }

// Tenure is 0 unless Owned is true, and rises after each interruption of the ownership. The prefix may have lost
// objects between two tenures (O6).
func (g *Guard) Tenure() uint64 {
	if g == nil {
		return 0
	}
	l := g.lease.Load()
	if l == nil || !l.Valid() {
		return 0
	}
	if owner := l.image().RemoteOwner(); !owner.Established || !slices.Contains(owner.Tokens, l.token) {
		return 0
	}
	return l.tenure
}

var errUnmounted = errors.New("the directory of sluice.remote.url has lost its owner object; check that it is mounted")

// mounted fails for a directory without an owner object (O8).
func (g *Guard) mounted(ctx context.Context) error {
	if !g.directory {
		return nil
	}
	body, err := g.store.Get(ctx, ownerKey, 0, 0)
	if errors.Is(err, bucket.ErrNotFound) {
		return errUnmounted
	} else if err != nil {
		return err
	}
	return body.Close()
}

func (g *Guard) mayChange(ctx context.Context) error {
	if g.Owned() {
		if err := g.mounted(ctx); err != nil || g.Owned() { // a slow file system can outlast the lease
			return err
		}
	}
	return bucket.ErrNotOwner
}

// Put implements bucket.Store.
func (g *Guard) Put(ctx context.Context, key string, body bucket.Body) error {
	if err := g.mayChange(ctx); err != nil {
		return err
	}
	return g.store.Put(ctx, key, body)
}

// VerifiesCRC implements bucket.CRCVerifier. It needs the lease, because it may write.
func (g *Guard) VerifiesCRC(ctx context.Context) bool {
	return g.Owned() && bucket.VerifiesCRC(ctx, g.store)
}

// Delete implements bucket.Store.
func (g *Guard) Delete(ctx context.Context, key string) error {
	if err := g.mayChange(ctx); err != nil {
		return err
	}
	return g.store.Delete(ctx, key)
}

// Get implements bucket.Store. It needs no lease.
func (g *Guard) Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	body, err := g.store.Get(ctx, key, offset, length)
	if errors.Is(err, bucket.ErrNotFound) && g.Owned() {
		err = cmp.Or(g.mounted(ctx), err)
	}
	return body, err
}

// List implements bucket.Store. It needs no lease.
func (g *Guard) List(ctx context.Context, prefix string, visit func(bucket.Item) error) error {
	if err := g.store.List(ctx, prefix, visit); err != nil || !g.Owned() {
		return err
	}
	return g.mounted(ctx)
}
