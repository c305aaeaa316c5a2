package main

import (
	"encoding/xml"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/log/bucket"
)

const storeLatency = 30 * time.Millisecond

// objectStore is a model of S3 over a directory. It delays each request, and neither checks digests nor syncs, so that
// it takes little of the processors that the brokers need.
type objectStore struct {
	*httptest.Server
	dir     string
	gets    atomic.Int64 // of data objects
	hanging sync.RWMutex
}

func newObjectStore(dir string) (*objectStore, error) {
	s := &objectStore{dir: dir}
	s.Server = httptest.NewServer(s)
	return s, os.MkdirAll(filepath.Join(dir, "bench"), 0o755)
}

func (s *objectStore) settings() []string {
	return []string{
		"sluice.remote.url=s3://bench", "sluice.remote.endpoint=" + s.URL, "sluice.remote.access.key.id=bench", "sluice.remote.secret.access.key=benchsecret",
	}
}

// hang blocks every request until the returned function is called.
func (s *objectStore) hang() (resume func()) {
	s.hanging.Lock()
	return s.hanging.Unlock
}

func (s *objectStore) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.hanging.RLock()
	time.Sleep(storeLatency)
	s.hanging.RUnlock()
	var err error
	switch path := filepath.Join(s.dir, filepath.Clean(r.URL.Path)); {
	case r.Method == http.MethodPut:
		err = s.put(path, r.Body)
	case r.Method == http.MethodDelete:
		if err = os.RemoveAll(path); err == nil {
			w.WriteHeader(http.StatusNoContent)
		}
	case r.URL.Query().Has("list-type"):
		err = s.list(w, r)
	default:
		if strings.HasSuffix(path, bucket.DataSuffix) {
			s.gets.Add(1)
		}
		if _, err = os.Stat(path); err == nil {
			http.ServeFile(w, r, path)
		}
	}
	if errors.Is(err, os.ErrNotExist) {
		http.Error(w, "<Error><Code>NoSuchKey</Code></Error>", http.StatusNotFound)
	} else if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
	}
}

func (s *objectStore) put(path string, body io.Reader) error {
	f, err := os.CreateTemp(s.dir, "upload")
	if err != nil {
		return err
	}
	_, err = io.Copy(f, body)
	if err = errors.Join(err, f.Close(), os.MkdirAll(filepath.Dir(path), 0o755)); err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return os.Rename(f.Name(), path)
}

func (s *objectStore) list(w http.ResponseWriter, r *http.Request) error {
	type entry struct {
		Key          string
		Size         int64
		LastModified time.Time
	}
	var page struct {
		XMLName  xml.Name `xml:"ListBucketResult"`
		Contents []entry
	}
	err := bucket.Dir(filepath.Join(s.dir, "bench")).List(r.Context(), r.URL.Query().Get("prefix"), func(item bucket.Item) error {
		page.Contents = append(page.Contents, entry{item.Key, item.Size, item.Modified.UTC()})
		return nil
	})
	if err != nil {
		return err
	}
	return xml.NewEncoder(w).Encode(page)
}
