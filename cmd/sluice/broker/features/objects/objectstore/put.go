package objectstore

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"io/fs"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/sluicelog/sluice/log/bucket"
)

const (
	// crcProbeKey is the object with which a client tests whether the server verifies a CRC.
	crcProbeKey = "check/checksum"
	// crcProbeEvery separates the probes of a server that has not passed one.
	crcProbeEvery = 10 * time.Minute
)

var errCRCIgnored = errors.New("the server did not confirm the CRC of the object")

// crcProbe is what a client knows of the server's CRC check.
type crcProbe struct {
	passed atomic.Bool

	mu   sync.Mutex // held during a probe
	next time.Time
}

func (c *client) Put(ctx context.Context, key string, body bucket.Body) error {
	return c.request(ctx, "put", key, func() error {
		ctx, header := withHeader(ctx)
		err := c.put(ctx, key, body)
		if err == nil && body.Announce != nil && c.announcesOnWrite {
			body.Announce(expiryIn(*header))
		}

		status := minio.ToErrorResponse(err).StatusCode
		if body.CRC32C != nil && (errors.Is(err, errCRCIgnored) || status == http.StatusBadRequest || status == http.StatusNotImplemented) {
			c.crc.passed.Store(false) // the server may have been replaced
		}
		return err
	})
}

// put sends the digest in a signed header, so the body needs no chunked signature or trailer. Some servers lack those,
// and would store their framing as data.
func (c *client) put(ctx context.Context, key string, body bucket.Body) error {
	lent := &lentReader{r: body.Reader}
	defer lent.end()
	o, md5, crc := minio.PutObjectOptions{DisableContentSha256: true}, base64.StdEncoding.EncodeToString(body.MD5[:]), ""
	if body.CRC32C != nil {
		md5, crc = "", base64.StdEncoding.EncodeToString(binary.BigEndian.AppendUint32(nil, *body.CRC32C))
		o.UserMetadata = map[string]string{"X-Amz-Checksum-Crc32c": crc} // minio-go sends this name as it is
	}
	stored, err := c.core.PutObject(ctx, c.bucket, c.prefix+key, lent, body.Size, md5, "", o)
	if err == nil && crc != "" && stored.ChecksumCRC32C != crc {
		return errCRCIgnored
	}
	return err
}

// VerifiesCRC implements bucket.CRCVerifier. It does not wait for the probe of another call.
func (c *client) VerifiesCRC(ctx context.Context) bool {
	p := &c.crc
	if !p.passed.Load() && p.mu.TryLock() {
		defer p.mu.Unlock()
		if !p.passed.Load() && time.Now().After(p.next) && c.keys.await(ctx) == nil {
			if p.passed.Store(c.probeCRC(ctx)); !p.passed.Load() {
				p.next = time.Now().Add(crcProbeEvery)
			}
		}
	}
	return p.passed.Load()
}

// probeCRC reports whether the server rejects an object because its CRC is wrong, and accepts it with the right one.
func (c *client) probeCRC(ctx context.Context) bool {
	data := []byte("Sluice tests whether this store verifies checksums. This object may be deleted.\n")
	put := func(crc uint32) error {
		return c.put(ctx, crcProbeKey, bucket.Body{Reader: bytes.NewReader(data), Size: int64(len(data)), CRC32C: &crc})
	}
	defer func() { _ = c.Delete(ctx, crcProbeKey) }() // The next probe deletes what remains.
	right := crc32.Checksum(data, crc32.MakeTable(crc32.Castagnoli))
	code := minio.ToErrorResponse(put(right ^ 1)).Code
	return (code == "BadDigest" || code == "XAmzContentChecksumMismatch") && put(right) == nil
}

// lentReader ends the use of a body when Put returns. net/http may still read it after an early response.
type lentReader struct {
	mu sync.Mutex
	r  io.Reader
}

func (l *lentReader) Read(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.r == nil {
		return 0, fs.ErrClosed
	}
	return l.r.Read(p)
}

func (l *lentReader) end() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.r = nil
}

// bulkConn sends a body without TLS in large writes. Those of net/http have 32 KiB, and take nearly twice the CPU.
type bulkConn struct{ net.Conn }

func (c bulkConn) ReadFrom(r io.Reader) (int64, error) {
	return io.CopyBuffer(struct{ io.Writer }{c.Conn}, r, make([]byte, 256<<10))
}
