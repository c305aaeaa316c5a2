package objectstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http/httptrace"
	"strings"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/log/bucket"
)

const (
	// A page after the first is tried pageAttempts times, for pageTimeout each. The pauses double from pageBackoff.
	pageAttempts = 8
	pageTimeout  = 15 * time.Second
	pageBackoff  = 100 * time.Millisecond
	// maxPageBytes is far more than 1,000 entries need.
	maxPageBytes = 16 << 20
)

var errNoListing = errors.New("the response is not a complete page of a listing")

// listing is a call of List.
type listing struct {
	*service
	under   string // the whole prefix
	visit   func(bucket.Item) error
	last    string // the last key that the server has listed
	stalled *time.Timer
	fatal   error
}

// list implements List. It repeats a page that fails after the first one, because a caller could only start over.
// Each call of more continues after the entries that it has added.
func (s *service) list(ctx context.Context, prefix string, visit func(bucket.Item) error, more func(context.Context, *listing) error) error {
	l := &listing{service: s, under: s.prefix + prefix, visit: visit}
	for failures := 0; ; failures++ {
		from := l.last
		err := l.resume(ctx, more)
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

func (l *listing) resume(ctx context.Context, more func(context.Context, *listing) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	l.stalled = time.AfterFunc(pageTimeout, func() { cancel(errors.New("a page of the listing has timed out")) })
	defer l.stalled.Stop()
	if l.last == "" {
		l.stalled.Stop()
	}
	stalled := l.stalled
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotFirstResponseByte: func() { // A page may be empty.
		if stalled.Stop() {
			stalled.Reset(pageTimeout)
		}
	}})
	return l.attempt(ctx, "list", strings.TrimPrefix(l.under, l.prefix)+"*", func() error { return more(ctx, l) })
}

// add takes an entry with its whole key, and reports whether the listing continues.
func (l *listing) add(item bucket.Item) bool {
	l.stalled.Stop()
	defer l.stalled.Reset(pageTimeout)
	switch l.last = item.Key; {
	case !strings.HasPrefix(item.Key, l.under):
		l.fatal = fmt.Errorf("list %s*: sluice.remote.endpoint %s returned the key %.200q, which is outside that prefix; "+
			"if the server encodes keys, use only letters, digits, dashes and slashes in sluice.remote.url", l.under, l.endpoint, item.Key)
	case !strings.HasSuffix(item.Key, "/"): // web consoles create an empty object for each folder
		item.Key = item.Key[len(l.prefix):]
		l.fatal = l.visit(item)
	}
	return l.fatal == nil
}
