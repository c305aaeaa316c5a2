package objectstore

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"sync"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/sluicelog/sluice/log/bucket"
)

// The features with which a store keeps deleted data.
const (
	versioning          = "versioning"
	suspendedVersioning = "suspended versioning"
	softDelete          = "soft delete"
)

// keptFor separates the probes of a store that keeps deleted data, because each leaves a version there.
const keptFor = 10 * time.Minute

var amzExpiration = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`expiry-date="([^"]*)"(?:, *rule-id="(.*)")?`)
})

type headerKey struct{}

// withHeader returns a context whose request stores the header of its response, which minio-go does not pass on.
func withHeader(ctx context.Context) (context.Context, *http.Header) {
	header := new(http.Header)
	return context.WithValue(ctx, headerKey{}, header), header
}

func storeHeader(ctx context.Context, resp *http.Response) {
	if header, wanted := ctx.Value(headerKey{}).(*http.Header); wanted {
		*header = resp.Header
	}
}

// expiryIn reads the announcement of S3 or of Google.
func expiryIn(header http.Header) bucket.Expiry {
	date, rule := header.Get("X-Goog-Expiration"), ""
	if match := amzExpiration().FindStringSubmatch(header.Get("X-Amz-Expiration")); match != nil {
		date, rule = match[1], match[2]
	}
	at, err := http.ParseTime(date)
	if err != nil {
		return bucket.Expiry{}
	}

	if decoded, err := url.PathUnescape(rule); err == nil { // Amazon encodes it, and MinIO does not.
		rule = decoded
	}
	return bucket.Expiry{At: at, Rule: rule}
}

// ExpiryOf implements bucket.Lifecycle. It reads a byte, because the response to HEAD does not say what is missing (C1).
func (c *client) ExpiryOf(ctx context.Context, key string) (bucket.Expiry, error) {
	ctx, header := withHeader(ctx)
	body, err := c.Get(ctx, key, 0, 1)
	if err != nil {
		return bucket.Expiry{}, err
	}
	defer body.Close()

	_, _ = io.Copy(io.Discard, body) // only to keep the connection
	return expiryIn(*header), nil
}

// KeepsDeleted implements bucket.Lifecycle. Keys that may only use objects cannot read the bucket's settings, so it then
// looks for a delete marker. A version id would prove nothing, because R2 sends one without versioning.
func (c *client) KeepsDeleted(ctx context.Context) (string, error) {
	var settings minio.BucketVersioningConfiguration
	err := c.request(ctx, "get", "versioning", func() (err error) {
		settings, err = c.core.GetBucketVersioning(ctx, c.bucket)
		return err
	})
	switch {
	case err == nil && settings.Enabled():
		return versioning, nil
	case err == nil && settings.Suspended(): // The earlier versions stay.
		return suspendedVersioning, nil
	case err == nil:
		return "", nil
	}

	return c.kept.probe(ctx, c, func(d deletion) (string, error) {
		if d.deleted.Get("X-Amz-Delete-Marker") == "true" {
			return versioning, nil
		}
		return "", nil
	})
}

// ExpiryOf implements bucket.Lifecycle. Azure does not announce what its rules will delete.
func (*azure) ExpiryOf(context.Context, string) (bucket.Expiry, error) { return bucket.Expiry{}, nil }

// KeepsDeleted implements bucket.Lifecycle. The role Storage Blob Data Contributor suffices.
func (a *azure) KeepsDeleted(ctx context.Context) (string, error) {
	return a.kept.probe(ctx, a, func(d deletion) (string, error) {
		if version := d.written.Get("X-Ms-Version-Id"); version != "" {
			err := a.change(ctx, azureCall{method: http.MethodGet, key: d.key, query: url.Values{"versionid": {version}}, success: []int{http.StatusOK}})
			if err == nil {
				return versioning, nil
			}
			if !errors.Is(err, bucket.ErrNotFound) {
				return "", err
			}
		}
		if d.deleted.Get("X-Ms-Delete-Type-Permanent") == "false" {
			return softDelete, nil
		}
		return "", nil
	})
}

// deletion has the headers of the responses to the write and the deletion of an object.
type deletion struct {
	key              string
	written, deleted http.Header
}

// keptProbe finds out whether a store keeps deleted data. It remembers only that it does, because that can begin at any time.
type keptProbe struct{ last atomic.Pointer[keptBy] }

type keptBy struct {
	feature string
	at      time.Time
}

func (p *keptProbe) probe(ctx context.Context, store bucket.Store, judge func(deletion) (string, error)) (string, error) {
	if last := p.last.Load(); last != nil && time.Since(last.at) < keptFor {
		return last.feature, nil
	}

	key := bucket.CheckPrefix + "deletion-" + rand.Text()
	writing, written := withHeader(ctx)
	if err := store.Put(writing, key, bucket.BodyOf([]byte("Sluice tests whether this store keeps deleted objects.\n"))); err != nil {
		return "", err
	}
	deleting, deleted := withHeader(ctx)
	if err := store.Delete(deleting, key); err != nil {
		return "", err
	}

	feature, err := judge(deletion{key: key, written: *written, deleted: *deleted})
	if feature != "" {
		p.last.Store(&keptBy{feature: feature, at: time.Now()})
	}
	return feature, err
}
