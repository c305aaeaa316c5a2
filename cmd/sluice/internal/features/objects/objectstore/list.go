package objectstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/log/bucket"
)

const (
	// A page after the first is tried pageAttempts times, for pageTimeout each. The pauses double from pageBackoff.
	pageAttempts = 8
	pageTimeout  = 15 * time.Second
	pageBackoff  = 100 * time.Millisecond
)

// listing is a call of List.
type listing struct {
	*client
	under string // the whole prefix
	visit func(bucket.Item) error
	last  string // the last key that the server has listed
	fatal error
}

// List repeats a page that fails after the first one, because a caller could only start over.
func (c *client) List(ctx context.Context, prefix string, visit func(bucket.Item) error) error {
	l := &listing{client: c, under: c.prefix + prefix, visit: visit}
	for failures := 0; ; failures++ {
		from := l.last
		err := l.resume(ctx)
		if l.last != from {
			failures = 0
		}
		if err == nil || l.fatal != nil || l.last == "" || failures == pageAttempts-1 {
			return cmp.Or(l.fatal, err)
		}
		if task.Sleep(ctx, clock.System, pageBackoff<<failures) != nil {
			return err
		}
	}
}

// resume lists the keys after the last one.
func (l *listing) resume(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	from := l.last
	stalled := time.AfterFunc(pageTimeout, func() { cancel(errors.New("a page of the listing has timed out")) })
	defer stalled.Stop()
	if from == "" {
		stalled.Stop()
	}
	return l.request(ctx, "list", strings.TrimPrefix(l.under, l.prefix)+"*", func() error {
		o := minio.ListObjectsOptions{Prefix: l.under, StartAfter: from, Recursive: true, FetchOwner: new(false)}
		for item := range l.core.ListObjectsIter(ctx, l.bucket, o) {
			if item.Err != nil {
				return item.Err
			}
			stalled.Stop()
			if l.fatal = l.add(item, from); l.fatal != nil {
				return nil
			}
			stalled.Reset(pageTimeout)
		}
		return ctx.Err() // the iterator ends silently with its context
	})
}

func (l *listing) add(item minio.ObjectInfo, from string) error {
	switch {
	case !strings.HasPrefix(item.Key, l.under):
		return fmt.Errorf("list %s*: sluice.remote.endpoint %s returned the key %.200q, which is outside that prefix; "+
			"if the server encodes keys, use only letters, digits, dashes and slashes in sluice.remote.url", l.under, l.endpoint, item.Key)
	case item.Key <= from: // the server ignores start-after
		return nil
	}
	if l.last = item.Key; strings.HasSuffix(item.Key, "/") { // web consoles create an empty object for each folder
		return nil
	}
	return l.visit(bucket.Item{Key: item.Key[len(l.prefix):], Size: item.Size, Modified: item.LastModified})
}
