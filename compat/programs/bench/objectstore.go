package main

import (
	"encoding/base64"
	"encoding/xml"
	"errors"
	"hash/crc32"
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

const (
	storeLatency = 30 * time.Millisecond
	hollowBytes  = 65 << 20 // over half a segment, so that no merge reads such an object
	crcHeader    = "X-Amz-Checksum-Crc32c"
)

var errBadDigest = errors.New("the body does not match its CRC")

// objectStore is a model of S3 over a directory. It delays each request, and verifies a CRC as S3 does. It neither checks
// an MD5 nor syncs, so that it takes little of the processors that the brokers need.
type objectStore struct {
	*httptest.Server
	dir     string
	gets    atomic.Int64 // of data objects
	stored  atomic.Int64 // bytes
	hanging sync.RWMutex
	// hollow makes large objects sparse files, which cannot be read. Like a store on other machines, they take no memory here.
	hollow atomic.Bool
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
		w.Header().Set("Etag", `"1"`)
		err = s.put(path, w, r)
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
	} else if errors.Is(err, errBadDigest) {
		http.Error(w, "<Error><Code>BadDigest</Code></Error>", http.StatusBadRequest)
	} else if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
	}
}

func (s *objectStore) put(path string, w http.ResponseWriter, r *http.Request) error {
	f, err := os.CreateTemp(s.dir, "upload")
	if err != nil {
		return err
	}
	sum := crc32.New(crc32.MakeTable(crc32.Castagnoli))
	to := io.MultiWriter(f, sum)
	if s.hollow.Load() && r.ContentLength > hollowBytes && f.Truncate(r.ContentLength) == nil {
		to = sum
	}
	_, err = io.CopyBuffer(to, r.Body, make([]byte, 256<<10))
	if declared := r.Header.Get(crcHeader); err == nil && declared != "" {
		if w.Header().Set(crcHeader, declared); declared != base64.StdEncoding.EncodeToString(sum.Sum(nil)) {
			err = errBadDigest
		}
	}
	if err = errors.Join(err, f.Close(), os.MkdirAll(filepath.Dir(path), 0o755)); err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	s.stored.Add(r.ContentLength)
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
