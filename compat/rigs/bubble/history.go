package bubble

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

// Change is a write or a deletion in a file:// store.
type Change struct {
	Key     string
	Data    []byte
	Deleted bool
	Time    time.Time
}

// StoreHistory is the changes of all file:// stores, in the order in which they took effect.
type StoreHistory struct {
	lock    chan struct{} // A merge reads the store, and so sleeps, during its write.
	changes []Change
	failing atomic.Pointer[[]string]
}

// RecordStores starts the history of the file:// stores. Call it before the first broker starts.
func RecordStores() *StoreHistory {
	h := &StoreHistory{lock: make(chan struct{}, 1)}
	current.history.Store(h)
	return h
}

// Changes returns the history so far.
func (h *StoreHistory) Changes() []Change {
	h.lock <- struct{}{}
	defer func() { <-h.lock }()
	return slices.Clip(h.changes)
}

// FailUnder fails the changes and listings of the keys with one of some prefixes, until its next call.
func (h *StoreHistory) FailUnder(prefixes ...string) { h.failing.Store(&prefixes) }

// fails accepts a nil history.
func (h *StoreHistory) fails(key string) bool {
	if h == nil {
		return false
	}
	prefixes := h.failing.Load()
	return prefixes != nil && slices.ContainsFunc(*prefixes, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
}

// Stop ends the recording.
func (h *StoreHistory) Stop() { current.history.CompareAndSwap(h, nil) }

// change runs a request that changes a key, and records the result. A recorded request outlasts its broker, so that the
// store has no change that the history lacks.
func (d directory) change(ctx context.Context, key string, request func(context.Context) error) error {
	h := current.history.Load()
	if h == nil {
		return request(ctx)
	}
	if h.fails(key) {
		return errStalled
	}
	h.lock <- struct{}{}
	defer func() { <-h.lock }()
	if err := request(context.WithoutCancel(ctx)); err != nil {
		return err
	}
	data, err := os.ReadFile(filepath.Join(d.path, key))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		panic(err)
	}
	h.changes = append(h.changes, Change{key, data, err != nil, time.Now()})
	return nil
}
