package bucket

import (
	"context"
	"errors"
	"io"
	"time"
)

var (
	// ErrNotFound means that the bucket exists and has no object with the key.
	ErrNotFound = errors.New("object not found")
	// ErrNotOwner means that a write or deletion was not sent, because this cluster is not known to own the prefix.
	ErrNotOwner = errors.New("this cluster does not own the object storage prefix")
	// ErrFull means that the store has rejected a write because of a quota or a lack of space.
	ErrFull = errors.New("the bucket is full")
)

// Store is a prefix in an object store. Keys are relative to it and use slashes. It is safe for concurrent use.
// Each call ends with its context, and makes one attempt unless a listing is under way. A write or deletion that
// failed may still take effect later.
type Store interface {
	// Put writes a whole object, atomically.
	Put(ctx context.Context, key string, body Body) error
	// Get reads length bytes from offset, or all from offset if length is negative. The caller closes the result.
	// It ends early if the object does.
	Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error)
	// List visits the objects whose keys begin with prefix in the order of their keys, until visit returns an error.
	List(ctx context.Context, prefix string, visit func(Item) error) error
	// Delete removes an object. It succeeds if there is none.
	Delete(ctx context.Context, key string) error
}

// Body is the content of an object. The store rejects it unless it has this size and digest.
type Body struct {
	Reader io.Reader
	Size   int64
	MD5    [16]byte
	// CRC32C, if set, is the digest instead of MD5. It is only for a store for which VerifiesCRC is true.
	CRC32C *uint32
	// Announce, if set, receives the Expiry in the response to a successful write, before Put returns. A store whose
	// responses never have one does not call it.
	Announce func(Expiry)
}

// CRCVerifier is a Store that may accept Body.CRC32C, which takes far less CPU than an MD5.
type CRCVerifier interface {
	// VerifiesCRC reports whether Put rejects a body that does not match its CRC32C. It may write to the store to find
	// that out, and is false in case of doubt.
	VerifiesCRC(ctx context.Context) bool
}

// VerifiesCRC is false for a store that is no CRCVerifier.
func VerifiesCRC(ctx context.Context, s Store) bool {
	v, ok := s.(CRCVerifier)
	return ok && v.VerifiesCRC(ctx)
}

// Item is an entry of a listing.
type Item struct {
	Key      string
	Size     int64
	Modified time.Time
}
