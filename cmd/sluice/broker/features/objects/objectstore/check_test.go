package objectstore

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/remotetest"
)

// flawed is a store that breaks one rule.
type flawed struct {
	bucket.Store
	flaw string
}

func (f flawed) Put(ctx context.Context, key string, body bucket.Body) error {
	if f.flaw == "read-only" {
		return errors.New("denied")
	}
	if f.flaw == "no digests" {
		data, _ := io.ReadAll(body.Reader)
		body = bucket.BodyOf(data)
	}
	return f.Store.Put(ctx, key, body)
}

func (f flawed) Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	if f.flaw == "no ranges" {
		offset = 0
	}
	return f.Store.Get(ctx, key, offset, length)
}

func (f flawed) List(ctx context.Context, prefix string, visit func(bucket.Item) error) error {
	listed := 0
	return f.Store.List(ctx, prefix, func(item bucket.Item) error {
		if listed++; f.flaw == "one page" && listed > 1000 || f.flaw == "late listing" && strings.HasSuffix(item.Key, "/y") {
			return nil
		}
		return visit(item)
	})
}

func (f flawed) Delete(ctx context.Context, key string) error {
	if f.flaw == "no deletions" {
		return nil
	}
	return f.Store.Delete(ctx, key)
}

func TestCheckFindsEachFlaw(t *testing.T) {
	for flaw, want := range map[string]string{
		"none": "", "read-only": "write", "no digests": "reject a wrong digest or size", "no ranges": "read ranges",
		"late listing": "list directly after a write", "one page": "write and list 1005 objects in order", "no deletions": "delete",
	} {
		synctest.Test(t, func(t *testing.T) {
			store := new(remotetest.Bucket)
			must(t, store.Put(t.Context(), "check/other", bucket.BodyOf(nil)))
			results := append(Check(t.Context(), flawed{store, flaw}, time.Minute), Result{Error: "end"})
			if first := results[slices.IndexFunc(results, func(r Result) bool { return r.Error != "" })]; first.Step != want {
				t.Errorf("%s: the first failure is %+v", flaw, first)
			}
			if left := keysOf(t, store, ""); !slices.Equal(left, []string{"check/other=0"}) && flaw != "no deletions" {
				t.Errorf("%s: the store has %v", flaw, left)
			}
		})
	}
}

func TestInterruptedCheckCleansUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := new(remotetest.Bucket)
		ctx, cancel := context.WithTimeout(t.Context(), 3*rewritePause-time.Millisecond)
		defer cancel()
		results := Check(ctx, store, time.Minute)
		if last := len(results) - 1; results[last-1].Error == "" || results[last].Error != "" || keysOf(t, store, "") != nil {
			t.Errorf("%+v leaves %v", results, keysOf(t, store, ""))
		}
	})
}
