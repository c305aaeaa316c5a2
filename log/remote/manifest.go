package remote

import (
	"bytes"
	"context"
	"crypto/md5"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/bucket"
)

// maxManifestBytes holds more than two million objects.
const maxManifestBytes = 256 << 20

// IsBad reports whether err means that an object or manifest is missing or corrupt. Other failures may be temporary.
func IsBad(err error) bool { return errors.Is(err, bucket.ErrNotFound) || kafkaproto.IsCorrupt(err) }

// PutManifest writes a manifest under its name, and returns the pointer to commit.
func PutManifest(ctx context.Context, store bucket.Store, m *bucket.Manifest) (bucket.Pointer, error) {
	key := m.Partition.ManifestKey(m.Name)
	data, crc := bucket.EncodeManifest(m)
	err := m.Validate()
	if err == nil && len(data) > maxManifestBytes {
		err = fmt.Errorf("%d objects are too many for one partition", len(m.Objects))
	}
	if err == nil {
		err = store.Put(ctx, key, bucket.Body{Reader: bytes.NewReader(data), Size: int64(len(data)), MD5: md5.Sum(data)})
	}
	if err != nil {
		return bucket.Pointer{}, requestError("put", key, err)
	}
	return m.Pointer(crc), nil
}

// GetManifest reads the manifest that a pointer names.
func GetManifest(ctx context.Context, store bucket.Store, p bucket.Partition, to bucket.Pointer) (*bucket.Manifest, error) {
	m, _, err := getManifest(ctx, store, p, to.Manifest, func(data []byte) (*bucket.Manifest, uint32, error) {
		m, err := decodePointed(data, p, to)
		return m, to.CRC, err
	})
	return m, err
}

// NamedManifest reads a manifest that need not be committed, and returns it with its CRC.
func NamedManifest(ctx context.Context, store bucket.Store, p bucket.Partition, name bucket.Name) (*bucket.Manifest, uint32, error) {
	return getManifest(ctx, store, p, name, func(data []byte) (*bucket.Manifest, uint32, error) { return decodeNamed(data, p, name) })
}

// NewestManifest reads the partition's manifest with the greatest name, committed or not. It fails with
// bucket.ErrNotFound only if the listing has no manifest.
func NewestManifest(ctx context.Context, store bucket.Store, p bucket.Partition) (*bucket.Manifest, bucket.Pointer, error) {
	var newest bucket.Name
	err := store.List(ctx, p.Prefix(), func(item bucket.Item) error {
		if text, ok := strings.CutSuffix(strings.TrimPrefix(item.Key, p.Prefix()), bucket.ManifestSuffix); ok {
			if name, ok := bucket.ParseName(text); ok && name.Compare(newest) > 0 {
				newest = name
			}
		}
		return nil
	})
	if err != nil {
		return nil, bucket.Pointer{}, fmt.Errorf("list %s: %w", p.Prefix(), err)
	}
	if newest == (bucket.Name{}) {
		return nil, bucket.Pointer{}, fmt.Errorf("%s has no manifest: %w", p.Prefix(), bucket.ErrNotFound)
	}
	m, crc, err := NamedManifest(ctx, store, p, newest)
	if errors.Is(err, bucket.ErrNotFound) {
		err = fmt.Errorf("manifest %s was deleted after the listing", p.ManifestKey(newest))
	}
	if err != nil {
		return nil, bucket.Pointer{}, err
	}
	return m, m.Pointer(crc), nil
}

func getManifest(ctx context.Context, store bucket.Store, p bucket.Partition, name bucket.Name,
	decode func([]byte) (*bucket.Manifest, uint32, error),
) (m *bucket.Manifest, crc uint32, err error) {
	err = get(ctx, store, p.ManifestKey(name), 0, -1, func(r io.Reader) error {
		data, err := readSection(r, -1)
		if err == nil {
			m, crc, err = decode(data)
		}
		return err
	})
	return m, crc, err
}

// decodeNamed rejects a manifest that was copied from another key.
func decodeNamed(data []byte, p bucket.Partition, name bucket.Name) (*bucket.Manifest, uint32, error) {
	m, crc, err := bucket.DecodeManifest(data)
	if err == nil && (m.Partition != p || m.Name != name) {
		return nil, 0, kafkaproto.Corruptf("the content is that of %s", m.Partition.ManifestKey(m.Name))
	}
	return m, crc, err
}

func decodePointed(data []byte, p bucket.Partition, to bucket.Pointer) (*bucket.Manifest, error) {
	m, crc, err := decodeNamed(data, p, to.Manifest)
	if err == nil && crc != to.CRC {
		return nil, kafkaproto.Corruptf("the manifest has CRC %08x, but the partition has committed %08x", crc, to.CRC)
	}
	return m, err
}

// get passes a range of an object to read.
func get(ctx context.Context, store bucket.Store, key string, offset, length int64, read func(io.Reader) error) error {
	body, err := store.Get(ctx, key, offset, length)
	if err == nil {
		defer body.Close()
		err = read(body)
	}
	if err != nil {
		return requestError("get", key, err)
	}
	return nil
}

// readSection reads n bytes, or a whole manifest if n is negative.
func readSection(r io.Reader, n int64) ([]byte, error) {
	if n < 0 {
		return io.ReadAll(io.LimitReader(r, maxManifestBytes+1))
	}
	data := make([]byte, n)
	return data, fill(r, data)
}

// fill is like io.ReadFull, but tells a truncated object from a broken connection.
func fill(r io.Reader, data []byte) error {
	for len(data) > 0 {
		n, err := r.Read(data)
		switch data = data[n:]; {
		case len(data) == 0:
		case err == io.EOF:
			return kafkaproto.Corruptf("the object is truncated")
		case err != nil:
			return err
		}
	}
	return nil
}

// requestError names a request once. The errors of some stores begin with it.
func requestError(op, key string, err error) error {
	if strings.HasPrefix(err.Error(), op+" "+key) {
		return err
	}
	return fmt.Errorf("%s %s: %w", op, key, err)
}
