package objectstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/remotetest"
	"github.com/sluicelog/sluice/log/remotetest/seaweed"
)

// loopback is a host without an environment or a metadata service, which rejects every other address.
func loopback(t *testing.T) host {
	return host{
		getenv: func(string) string { return "" }, metadata: "http://metadata.invalid",
		dial: func(ctx context.Context, network, address string) (net.Conn, error) {
			if !strings.HasPrefix(address, "127.0.0.1:") {
				t.Errorf("a connection to %s", address)
				return nil, errors.New("not dialed")
			}
			return new(net.Dialer).DialContext(ctx, network, address)
		},
	}
}

// open opens a store from key=value settings, of which a later one wins.
func open(t *testing.T, settings ...string) bucket.Store {
	t.Helper()
	store, err := openOn(t, loopback(t), settings...)
	must(t, err)
	return store
}

func openOn(t *testing.T, h host, settings ...string) (bucket.Store, error) {
	t.Helper()
	values := map[string]string{}
	for _, pair := range settings {
		key, value, _ := strings.Cut(pair, "=")
		values[key] = value
	}
	static, _, err := config.NewStatic(config.Layer{Name: "test", Values: values})
	must(t, err)
	store, closeIdle, err := h.open(static)
	if err == nil {
		t.Cleanup(closeIdle)
	}
	return store, err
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
		t.Parallel()
		server := seaweed.Start(t)
		must(t, open(t, server.Settings("a/prefix2")...).Put(t.Context(), "neighbour", bucket.BodyOf([]byte("x"))))
		contract(t, open(t, server.Settings("a/prefix")...), checkObjects)
		googleContracts(t, server)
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
	t.Run("Azurite", azureContracts)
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

// contract runs the steps of Check on an empty store, and adds what depends only on the client.
func contract(t *testing.T, s bucket.Store, many int) {
	ctx := t.Context()
	for _, r := range (&checker{store: s, timeout: time.Minute, objects: many}).run(ctx) {
		if r.Error != "" || r.Note != "" {
			t.Errorf("%s: %s%s", r.Step, r.Error, r.Note)
		}
	}
	must(t, s.Put(ctx, "owner", bucket.BodyOf(nil)))
	if got := keysOf(t, s, ""); !slices.Equal(got, []string{"owner=0"}) {
		t.Errorf("the store has %v", got)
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

func TestDirectoryFollowsLinks(t *testing.T) {
	dir, volume, ctx := t.TempDir(), t.TempDir(), t.Context()
	must(t, os.Symlink(volume, dir+"/topics"))
	s := open(t, "sluice.remote.url=file://"+dir)
	must(t, s.Put(ctx, "topics/a/b", bucket.BodyOf([]byte("x"))))
	if got := keysOf(t, s, ""); !slices.Equal(got, []string{"topics/a/b=1"}) {
		t.Errorf("listed %v", got)
	}
	if _, err := s.Get(ctx, "topics/a/c", 0, -1); !errors.Is(err, bucket.ErrNotFound) {
		t.Errorf("a missing object: %v", err)
	}
	must(t, os.RemoveAll(volume))
	_, getErr := s.Get(ctx, "topics/a/b", 0, -1)
	visit := func(bucket.Item) error { return nil }
	for _, err := range []error{getErr, s.List(ctx, "", visit), s.List(ctx, "topics/a/", visit), s.Delete(ctx, "topics/a/b")} {
		if errors.Is(err, bucket.ErrNotFound) || !strings.Contains(fmt.Sprint(err), "symbolic link") {
			t.Errorf("with a broken link: %v", err)
		}
	}
}
