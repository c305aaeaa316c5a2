package ownership

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/units"
	"github.com/sluicelog/sluice/log/bucket"
)

const (
	ownerKey      = "owner"
	ownerFormat   = 1
	maxOwnerBytes = 64 << 10
	// maxLease is that of the largest sluice.remote.owner.interval.ms.
	maxLease = 3 * time.Hour
)

// owner is the JSON object under ownerKey. Readers ignore unknown fields.
type owner struct {
	Format    int    `json:"format"`
	Cluster   string `json:"clusterId"` // for people only
	Token     string `json:"token"`
	WrittenMs int64  `json:"writtenMs"`
	// Fence is the first token of a claim, until the leases of the previous owner have ended (O4).
	Fence string `json:"fence,omitempty"`
	// LeaseMs bounds the leases that the token grants. With a fence, it is at least that of the previous owner.
	LeaseMs int64 `json:"leaseMs,omitempty"`
	// First marks the first token in an empty prefix, which grants no lease (O7).
	First bool `json:"first,omitempty"`
}

// lease is 0 if the writer has not stated it.
func (o owner) lease() time.Duration {
	return units.Duration(min(max(o.LeaseMs, 0), maxLease.Milliseconds()), time.Millisecond)
}

// reading is what a prefix holds. An owner object that cannot be decoded has no token, and so is foreign.
type reading struct {
	owner
	missing bool // there is no owner object
	empty   bool // nor any other object outside bucket.CheckPrefix and bucket.TransitPrefix
}

var errEnough = errors.New("end of the listing")

func read(ctx context.Context, store bucket.Store) (r reading, err error) {
	data, err := bucket.ReadAll(ctx, store, ownerKey, maxOwnerBytes)
	if err == nil && (json.Unmarshal(data, &r.owner) != nil || r.Format != ownerFormat) {
		return reading{}, nil
	}
	if !errors.Is(err, bucket.ErrNotFound) {
		return r, err
	}
	err = store.List(ctx, "", func(item bucket.Item) error {
		if strings.HasPrefix(item.Key, bucket.CheckPrefix) || strings.HasPrefix(item.Key, bucket.TransitPrefix) {
			return nil
		}
		return errEnough
	})
	if errors.Is(err, errEnough) {
		return reading{missing: true}, nil
	}
	return reading{missing: true, empty: true}, err
}
