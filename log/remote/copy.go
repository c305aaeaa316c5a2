package remote

import (
	"cmp"
	"context"
	"crypto/md5"
	"hash/crc32"
	"io"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/bucket"
)

// CopyObject copies a data object to another partition under the same name, and checks every byte against the manifest.
// It downloads the object twice unless the store verifies a CRC. IsBad reports whether the error is the source's fault.
func CopyObject(ctx context.Context, store bucket.Store, from, to bucket.Partition, o bucket.Object) error {
	t, err := getTable(ctx, store, from, &o)
	if err != nil {
		return err
	}

	key, crc := from.DataKey(o.Name), objectCRC(&o, t.chunks)
	body := bucket.Body{Size: o.Size, CRC32C: &crc}
	if !bucket.VerifiesCRC(ctx, store) {
		body.CRC32C = nil
		if body.MD5, err = verifiedMD5(ctx, store, key, o.Size, crc); err != nil {
			return err
		}
	}

	content := pull(func(w io.Writer) error {
		return get(ctx, store, key, 0, o.Size, func(r io.Reader) error {
			_, err := io.Copy(w, r)
			return err
		})
	})
	body.Reader = content
	err = store.Put(ctx, to.DataKey(o.Name), body)
	if err = cmp.Or(content.close(), err); err == nil {
		return nil
	}

	if body.CRC32C != nil { // A store does not say why a body has another CRC.
		if _, bad := verifiedMD5(ctx, store, key, o.Size, crc); IsBad(bad) {
			return bad
		}
	}
	return requestError("put", to.DataKey(o.Name), err)
}

// verifiedMD5 returns the MD5 of an object that has the expected size and CRC.
func verifiedMD5(ctx context.Context, store bucket.Store, key string, size int64, want uint32) (sum [md5.Size]byte, err error) {
	digest, crc := md5.New(), crc32.New(castagnoli)
	err = get(ctx, store, key, 0, size, func(r io.Reader) error {
		n, err := io.Copy(io.MultiWriter(digest, crc), r)
		if err == nil && (n != size || crc.Sum32() != want) {
			return kafkaproto.Corruptf("the object has %d bytes with CRC %08x instead of %d with %08x", n, crc.Sum32(), size, want)
		}
		return err
	})
	return [md5.Size]byte(digest.Sum(nil)), err
}
