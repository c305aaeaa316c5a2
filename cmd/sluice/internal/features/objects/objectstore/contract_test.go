package objectstore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/remotetest"
	"github.com/sluicelog/sluice/log/remotetest/seaweed"
)

// open opens a store from key=value settings, of which a later one wins.
func open(t *testing.T, settings ...string) bucket.Store {
	t.Helper()
	values := map[string]string{}
	for _, pair := range settings {
		key, value, _ := strings.Cut(pair, "=")
		values[key] = value
	}
	static, _, err := config.NewStatic(config.Layer{Name: "test", Values: values})
	must(t, err)
	store, closeIdle, err := Open(static)
	must(t, err)
	t.Cleanup(closeIdle)
	return store
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestContract(t *testing.T) {
	t.Parallel()
	t.Run("memory", func(t *testing.T) { contract(t, new(remotetest.Bucket), 20) })
	t.Run("directory", func(t *testing.T) { contract(t, open(t, "sluice.remote.url=file://"+t.TempDir()), 20) })
	t.Run("S3 server", func(t *testing.T) {
		server := seaweed.Start(t)
		must(t, open(t, server.Settings("a/prefix2")...).Put(t.Context(), "neighbour", bucket.BodyOf([]byte("x"))))
		contract(t, open(t, server.Settings("a/prefix")...), 1005) // more than a page
		for setting, want := range map[string]string{
			"sluice.remote.url=s3://absent/a":        "the bucket absent of sluice.remote.url does not exist",
			"sluice.remote.access.key.id=WRONG1":     "the server rejects sluice.remote.access.key.id",
			"sluice.remote.secret.access.key=WRONG2": "the server rejects sluice.remote.secret.access.key",
		} {
			_, err := open(t, append(server.Settings("a"), setting)...).Get(t.Context(), "owner", 0, -1)
			if text := fmt.Sprint(err); !strings.Contains(text, want) || strings.Contains(text, "WRONG") {
				t.Errorf("%s: got %v, want %q", setting, err, want)
			}
		}
	})
}

func keysOf(t *testing.T, s bucket.Store, prefix string) (keys []string) {
	t.Helper()
	must(t, s.List(t.Context(), prefix, func(item bucket.Item) error {
		if time.Since(item.Modified).Abs() > time.Hour {
			t.Errorf("%s was modified at %v", item.Key, item.Modified)
		}
		keys = append(keys, fmt.Sprint(item.Key, "=", item.Size))
		return nil
	}))
	return keys
}

func contract(t *testing.T, s bucket.Store, many int) {
	ctx := t.Context()
	if _, err := s.Get(ctx, "a/none", 0, -1); !errors.Is(err, bucket.ErrNotFound) || keysOf(t, s, "") != nil {
		t.Fatalf("an empty store: %v, %v", err, keysOf(t, s, ""))
	}
	must(t, s.Delete(ctx, "a/none"))

	data := bytes.Repeat([]byte("0123456789abcdefg"), 600_000)
	size := int64(len(data))
	must(t, s.Put(ctx, "a/1/x", bucket.BodyOf([]byte("replaced"))))
	must(t, s.Put(ctx, "a/1/x", bucket.BodyOf(data)))
	for _, r := range [][2]int64{{0, -1}, {0, 1}, {0, 0}, {5, 0}, {7, 9 << 20}, {size - 3, -1}, {size - 3, 100}, {size, 5}, {size + 9, -1}} {
		body, err := s.Get(ctx, "a/1/x", r[0], r[1])
		must(t, err)
		got, err := io.ReadAll(body)
		must(t, errors.Join(err, body.Close()))
		want := data[min(r[0], size):]
		if r[1] >= 0 {
			want = want[:min(r[1], int64(len(want)))]
		}
		if !bytes.Equal(got, want) {
			t.Errorf("range %v: got %d bytes, want %d", r, len(got), len(want))
		}
	}

	// A rejected write leaves the old object, or none.
	for _, key := range []string{"a/1/x", "a/1/rejected"} {
		wrong, short := bucket.BodyOf([]byte("abc")), bucket.BodyOf([]byte("abc"))
		wrong.MD5[0]++
		short.Reader = strings.NewReader("ab")
		if s.Put(ctx, key, wrong) == nil || s.Put(ctx, key, short) == nil {
			t.Errorf("%s: a body with the wrong digest or size was accepted", key)
		}
	}
	must(t, s.Put(ctx, "a/10/y", bucket.BodyOf([]byte("yy"))))
	must(t, s.Put(ctx, "owner", bucket.BodyOf(nil)))
	x := fmt.Sprint("a/1/x=", size)
	for prefix, want := range map[string][]string{
		"": {x, "a/10/y=2", "owner=0"}, "a/1": {x, "a/10/y=2"}, "a/1/": {x}, "ow": {"owner=0"}, "a/2/": nil,
	} {
		if got := keysOf(t, s, prefix); !slices.Equal(got, want) {
			t.Errorf("prefix %q: got %v, want %v", prefix, got, want)
		}
	}
	must(t, s.Delete(ctx, "a/1/x"))
	if _, err := s.Get(ctx, "a/1/x", 3, 4); !errors.Is(err, bucket.ErrNotFound) || keysOf(t, s, "a/1/") != nil {
		t.Errorf("after the deletion: %v, %v", err, keysOf(t, s, "a/1/"))
	}

	var writers errgroup.Group
	writers.SetLimit(8)
	var want []string
	for i := range many {
		key := fmt.Sprintf("many/%05d", i)
		want = append(want, key+"=1")
		writers.Go(func() error { return s.Put(ctx, key, bucket.BodyOf([]byte("m"))) })
	}
	must(t, writers.Wait())
	if got := keysOf(t, s, "many/"); !slices.Equal(got, want) {
		t.Errorf("listed %d of %d objects, or out of order", len(got), len(want))
	}
	if err := s.List(ctx, "", func(bucket.Item) error { return io.EOF }); !errors.Is(err, io.EOF) {
		t.Errorf("a listing that is stopped: %v", err)
	}

	// An empty listing allows a claim, so a cancelled one must not look empty.
	ended, cancel := context.WithCancel(ctx)
	cancel()
	_, getErr := s.Get(ended, "owner", 0, -1)
	for _, err := range []error{
		getErr, s.List(ended, "", func(bucket.Item) error { return nil }), s.Put(ended, "late", bucket.BodyOf(nil)), s.Delete(ended, "owner"),
	} {
		if !errors.Is(err, context.Canceled) {
			t.Errorf("after the context ended: %v", err)
		}
	}
}

func TestMissingDirectoryIsNotAnEmptyStore(t *testing.T) {
	s, ctx := open(t, "sluice.remote.url=file://"+t.TempDir()+"/unmounted"), t.Context()
	_, getErr := s.Get(ctx, "owner", 0, -1)
	for _, err := range []error{
		getErr, s.Put(ctx, "a/b", bucket.BodyOf(nil)), s.List(ctx, "", func(bucket.Item) error { return nil }), s.Delete(ctx, "a"),
	} {
		if errors.Is(err, bucket.ErrNotFound) || !strings.Contains(fmt.Sprint(err), "sluice.remote.url") {
			t.Errorf("got %v", err)
		}
	}
}
