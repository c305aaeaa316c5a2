package objectstore

import (
	"bytes"
	"crypto/md5"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/remote"
	"github.com/sluicelog/sluice/log/remotetest/seaweed"
)

const crcHeader = "X-Amz-Checksum-Crc32c"

func crc32c(data []byte) uint32 { return crc32.Checksum(data, crc32.MakeTable(crc32.Castagnoli)) }

// crcResponse is a server's response to a write with a CRC. An empty code stores the object.
type crcResponse struct {
	code     string
	confirms bool
}

// crcScript has the responses to a right and a wrong CRC.
type crcScript struct{ right, wrong crcResponse }

var (
	verifying = crcScript{crcResponse{confirms: true}, crcResponse{code: "BadDigest"}}
	ignoring  = crcScript{}
)

// crcServer stores the bodies of requests as they arrive. It rejects a write without a CRC unless that has the right MD5.
type crcServer struct {
	mu       sync.Mutex
	script   crcScript
	objects  map[string][]byte
	probes   int
	usedCRCs int // in other writes
}

func (s *crcServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	data, err := io.ReadAll(r.Body)
	s.mu.Lock()
	defer s.mu.Unlock()
	key, crc, sum := strings.TrimPrefix(r.URL.Path, "/bucket/p/"), r.Header.Get(crcHeader), md5.Sum(data)
	if r.Method == http.MethodDelete {
		delete(s.objects, key)
		w.WriteHeader(http.StatusNoContent)
		return
	}
	if key == crcProbeKey {
		s.probes++
	} else if crc != "" {
		s.usedCRCs++
	}
	var response crcResponse
	switch {
	case err != nil, crc == "" && r.Header.Get("Content-Md5") != base64.StdEncoding.EncodeToString(sum[:]):
		response.code = "BadDigest"
	case crc == base64.StdEncoding.EncodeToString(binary.BigEndian.AppendUint32(nil, crc32c(data))):
		response = s.script.right
	case crc != "":
		response = s.script.wrong
	}
	if response.confirms {
		w.Header().Set(crcHeader, crc)
	}
	if response.code != "" {
		http.Error(w, "<Error><Code>"+response.code+"</Code></Error>", http.StatusBadRequest)
		return
	}
	w.Header().Set("Etag", `"1"`)
	s.objects[key] = data
}

func (s *crcServer) locked(do func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	do()
}

func serveCRCs(t *testing.T, script crcScript) (*crcServer, bucket.Store) {
	t.Helper()
	s := &crcServer{script: script, objects: map[string][]byte{}}
	server := httptest.NewServer(s)
	t.Cleanup(server.Close)
	return s, open(t, staticAt(server.URL)...)
}

// putRecord uploads an object of one batch.
func putRecord(t *testing.T, store bucket.Store, counter uint64) (key string, content batch.Batch, err error) {
	t.Helper()
	builder := batch.NewBuilder(batch.BuilderOptions{})
	builder.Add(batch.Record{Value: bytes.Repeat([]byte("record"), 20_000)})
	content, err = builder.Build()
	must(t, err)
	name := bucket.Name{Term: 1, Counter: counter}
	_, err = remote.PutObject(t.Context(), store, bucket.Partition{}, name, remote.Input{
		Next: 1, Scan: func(visit func(batch.Batch) error) error { return visit(content) },
	})
	return bucket.Partition{}.DataKey(name), content, err
}

func TestOnlyAServerThatVerifiesACRCGetsOne(t *testing.T) {
	t.Parallel()
	confirmed, unknown := crcResponse{confirms: true}, crcResponse{code: "NotImplemented"}
	for name, c := range map[string]struct {
		script crcScript
		crcs   int
	}{
		"verifies":                     {verifying, 3},
		"ignores":                      {ignoring, 0},
		"confirms without a check":     {crcScript{confirmed, confirmed}, 0},
		"rejects the header":           {crcScript{unknown, unknown}, 0},
		"rejects every CRC":            {crcScript{verifying.wrong, verifying.wrong}, 0},
		"fails for a different reason": {crcScript{confirmed, crcResponse{code: "RequestTimeout"}}, 0},
	} {
		server, store := serveCRCs(t, c.script)
		for n := range 3 {
			key, content, err := putRecord(t, store, uint64(n))
			must(t, err)
			server.locked(func() {
				if !bytes.HasPrefix(server.objects[key], content) || len(server.objects) != n+1 {
					t.Errorf("%s: %d objects after %d uploads, or other bytes than the batch", name, len(server.objects), n+1)
				}
			})
		}
		server.locked(func() {
			if server.usedCRCs != c.crcs || server.probes > 2 {
				t.Errorf("%s: %d uploads with a CRC, want %d; %d probes", name, server.usedCRCs, c.crcs, server.probes)
			}
		})
	}
}

func TestAServerThatStopsVerifyingGetsMD5(t *testing.T) {
	t.Parallel()
	for _, later := range []crcScript{ignoring, {right: crcResponse{code: "NotImplemented"}}} {
		server, store := serveCRCs(t, verifying)
		for n, fails := range []bool{false, true, false} {
			if _, _, err := putRecord(t, store, uint64(n)); (err != nil) != fails {
				t.Errorf("%+v: upload %d: %v", later, n, err)
			}
			server.locked(func() { server.script = later })
		}
	}
}

// TestTheProbeAgreesWithWritesOfAnySize passes with SeaweedFS, which ignores a CRC, and with MinIO, which verifies it.
func TestTheProbeAgreesWithWritesOfAnySize(t *testing.T) {
	t.Parallel()
	check := func(t *testing.T, s bucket.Store) {
		t.Helper()
		verifies := bucket.VerifiesCRC(t.Context(), s)
		if left := keysOf(t, s, ""); left != nil {
			t.Errorf("the probe leaves %v", left)
		}
		for _, size := range []int{1, 100_000, 20 << 20} {
			key, data := fmt.Sprint(size), bytes.Repeat([]byte{7}, size)
			crc := crc32c(data)
			data[size/2]++
			rejection := s.Put(t.Context(), key, bucket.Body{Reader: bytes.NewReader(data), Size: int64(size), CRC32C: &crc})
			if _, err := bucket.ReadAll(t.Context(), s, key, int64(size)); rejection == nil || errors.Is(err, bucket.ErrNotFound) != verifies {
				t.Errorf("the probe gives %v; a write of %d bytes with a wrong CRC gives %v, and a read %v", verifies, size, rejection, err)
			}
		}
		key, content, err := putRecord(t, s, 1)
		must(t, err)
		if got, err := bucket.ReadAll(t.Context(), s, key, 1<<20); err != nil || !bytes.HasPrefix(got, content) {
			t.Errorf("an upload is read as %d other bytes: %v", len(got), err)
		}
	}
	t.Run("directory", func(t *testing.T) { check(t, open(t, "sluice.remote.url=file://"+t.TempDir())) })
	t.Run("S3 server", func(t *testing.T) { check(t, open(t, seaweed.Start(t).Settings("crc")...)) })
}
