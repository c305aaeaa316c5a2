package bucket

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
)

// BodyOf returns the body of an object that is in memory.
func BodyOf(data []byte) Body {
	return Body{Reader: bytes.NewReader(data), Size: int64(len(data)), MD5: md5.Sum(data)}
}

// CopyTo writes the body to w, and fails unless it has its size and digest.
func (b Body) CopyTo(w io.Writer) error {
	digest, name, want := md5.New(), "MD5", b.MD5[:]
	if b.CRC32C != nil {
		digest, name, want = crc32.New(crc32.MakeTable(crc32.Castagnoli)), "CRC-32C", binary.BigEndian.AppendUint32(nil, *b.CRC32C)
	}
	n, err := io.Copy(io.MultiWriter(w, digest), io.LimitReader(b.Reader, b.Size+1))
	switch {
	case err != nil:
		return err
	case n != b.Size:
		return fmt.Errorf("the body does not have its declared size of %d bytes", b.Size)
	case !bytes.Equal(digest.Sum(nil), want):
		return fmt.Errorf("the body does not have its declared %s %x", name, want)
	}
	return nil
}

// ReadAll returns an object of at most limit bytes.
func ReadAll(ctx context.Context, s Store, key string, limit int64) ([]byte, error) {
	r, err := s.Get(ctx, key, 0, -1)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	data, err := io.ReadAll(io.LimitReader(r, limit+1))
	if err == nil && int64(len(data)) > limit {
		return nil, fmt.Errorf("object %s is larger than %d bytes", key, limit)
	}
	return data, err
}
