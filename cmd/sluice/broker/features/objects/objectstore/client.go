package objectstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/log/bucket"
)

// client implements bucket.Store with the protocol of S3, which Google also speaks.
type client struct {
	service
	core *minio.Core
	crc  crcProbe
	kept keptProbe
	// announcesOnWrite is false for Google, which announces an expiry only to a reader.
	announcesOnWrite bool
}

func (c *client) connect(transport http.RoundTripper) error {
	domain := "amazonaws.com"
	if strings.HasPrefix(c.settings.Region, "cn-") {
		domain += ".cn"
	}
	c.endpoint = cmp.Or(c.settings.Endpoint, "https://s3."+c.settings.Region+"."+domain)
	u, err := url.Parse(c.endpoint)
	if err == nil {
		c.core, err = minio.NewCore(u.Host, &minio.Options{
			Creds: credentials.New(provider{c.keys}), Secure: u.Scheme == "https", Transport: s3Transport{transport, u.Hostname(), c.keys},
			// With a region the client never asks for the bucket's location. MaxRetries counts attempts.
			Region: c.settings.Region, MaxRetries: 1,
			BucketLookup: map[string]minio.BucketLookupType{
				"true": minio.BucketLookupPath, "false": minio.BucketLookupDNS, "auto": minio.BucketLookupAuto,
			}[c.settings.PathStyle],
		})
	}
	if err != nil {
		return fmt.Errorf("sluice.remote.endpoint %s: %w", c.endpoint, err)
	}
	// By default minio-go replaces Amazon's endpoint with its dual-stack host, which a firewall or proxy may not allow.
	c.core.SetS3EnableDualstack(strings.Contains(u.Host, ".dualstack."))
	return c.pinRegion(u)
}

// pinRegion corrects minio-go, which replaces Amazon's host with that of us-east-1 if it does not know the region.
func (c *client) pinRegion(endpoint *url.URL) error {
	// Presigning sends no request. It would for the name of an S3 Express bucket, and the host needs no real name.
	probe, err := c.core.Presign(context.Background(), http.MethodGet, "probe", "probe", time.Minute, nil)
	if err != nil {
		return fmt.Errorf("sluice.remote.endpoint %s: %w", c.endpoint, err)
	}
	switch host := probe.Hostname(); {
	case c.settings.Region == "us-east-1", !strings.HasSuffix(host, ".us-east-1.amazonaws.com"), strings.HasSuffix(host, endpoint.Hostname()):
	case strings.Contains(c.bucket, "."):
		return fmt.Errorf("sluice.remote.region %s is unknown to the S3 library, which can reach it only for a bucket without a dot "+
			"in its name; correct the region, or name another bucket in sluice.remote.url", c.settings.Region)
	default:
		c.core.SetS3TransferAccelerate(endpoint.Host) // only sets the host of all requests, and rejects a dot
	}
	return nil
}

// provider gives minio-go the cached keys for each request, and never blocks.
type provider struct{ cache *keyCache }

func (provider) IsExpired() bool { return true }

func (p provider) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	return p.Retrieve()
}

func (p provider) Retrieve() (credentials.Value, error) {
	k := p.cache.current()
	if k.bearer != "" {
		return credentials.Value{SignerType: credentials.SignatureAnonymous}, nil
	}
	return credentials.Value{AccessKeyID: k.id, SecretAccessKey: k.secret, SessionToken: k.token, SignerType: credentials.SignatureV4}, nil
}

// awsKeys returns the source of credentials that the settings name, which is not static.
func (h host) awsKeys(settings config.Remote) keySource {
	return abandonable(func(ctx context.Context) (keys, error) {
		var source credentials.Provider
		switch settings.Credentials {
		case "environment":
			source = &credentials.EnvAWS{}
		case "file":
			source = &credentials.FileAWSCredentials{Filename: settings.CredentialsFile, Profile: "default"}
		default:
			source = &credentials.IAM{Region: settings.Region, Endpoint: h.metadata}
		}
		v, err := source.RetrieveWithCredContext(&credentials.CredContext{Client: h.tokenClient(), Context: ctx})
		if err != nil && settings.Credentials == "file" && !errors.As(err, new(*fs.PathError)) {
			// The parser quotes the line that it rejects.
			err = fmt.Errorf("%s has no valid [default] profile", settings.CredentialsFile)
		}
		return keys{id: v.AccessKeyID, secret: v.SecretAccessKey, token: v.SessionToken, expires: v.Expiration}, err
	})
}

// request is attempt for a call of minio-go.
func (c *client) request(ctx context.Context, op, key string, do func() error) error {
	return c.attempt(ctx, op, key, func() error { return c.rejectionOf(do()) })
}

func (c *client) rejectionOf(err error) error {
	var r minio.ErrorResponse
	if !errors.As(err, &r) {
		return err
	}
	if r.StatusCode == http.StatusNotFound && r.XMLName.Local == "" { // minio-go has made up a code
		r.Code, r.Message = "404", "the response is not an error of S3"
	}
	return &rejection{
		status: r.StatusCode, missing: r.Code == minio.NoSuchKey, staleKeys: staleKeys(r), full: isFull(r),
		diagnosis: c.diagnose(r), text: r.Code + ": " + r.Error(),
	}
}

// isFull knows the quotas of MinIO and Ceph, and a server without space.
func isFull(r minio.ErrorResponse) bool {
	return r.Code == "XMinioAdminBucketQuotaExceeded" || r.Code == "QuotaExceeded" || r.StatusCode == http.StatusInsufficientStorage
}

func staleKeys(r minio.ErrorResponse) bool {
	return r.Code == "InvalidAccessKeyId" || r.Code == "ExpiredToken" || r.Code == "InvalidToken" || r.StatusCode == http.StatusUnauthorized
}

// diagnose names the setting that explains a response.
func (c *client) diagnose(r minio.ErrorResponse) string {
	id, secret := "sluice.remote.access.key.id", "sluice.remote.secret.access.key"
	if from := "sluice.remote.credentials=" + c.settings.Credentials; c.settings.Credentials != "static" {
		id, secret = "the access key from "+from, "the secret from "+from
		if c.keys.current().bearer != "" {
			id = "the token from " + from
		}
	}
	switch {
	case r.Region != "" && r.Region != c.settings.Region && r.StatusCode < http.StatusForbidden:
		return fmt.Sprintf("sluice.remote.region is %s, but the bucket is in %.64q", c.settings.Region, r.Region)
	case r.Code == minio.AuthorizationHeaderMalformed || r.Code == minio.InvalidRegion || r.StatusCode == http.StatusMovedPermanently:
		return "the server rejects sluice.remote.region " + c.settings.Region
	case r.Code == minio.NoSuchBucket || r.Code == minio.InvalidBucketName:
		return fmt.Sprintf("the bucket %s of sluice.remote.url does not exist at sluice.remote.endpoint %s", c.bucket, c.endpoint)
	case staleKeys(r):
		return "the server rejects " + id
	case r.Code == "SignatureDoesNotMatch":
		return "the server rejects " + secret
	case r.Code == "RequestTimeTooSkewed":
		return clocksDisagree
	case r.Code == "InvalidObjectState":
		return "the object is archived, and cannot be read until it is restored"
	case r.StatusCode == http.StatusForbidden:
		return fmt.Sprintf("%s has no permission for this request in the bucket %s", id, c.bucket)
	}
	return ""
}

func (c *client) Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	return c.get(ctx, key, offset, length, func(span string) (io.ReadCloser, http.Header, error) {
		var o minio.GetObjectOptions
		if span != "" {
			o.Set("Range", span)
		}
		body, _, header, err := c.core.GetObject(ctx, c.bucket, c.prefix+key, o)
		return body, header, c.rejectionOf(err)
	})
}

func (c *client) Delete(ctx context.Context, key string) error {
	return c.request(ctx, "delete", key, func() error {
		return c.core.RemoveObject(ctx, c.bucket, c.prefix+key, minio.RemoveObjectOptions{})
	})
}

func (c *client) List(ctx context.Context, prefix string, visit func(bucket.Item) error) error {
	ordered := true
	return c.list(ctx, prefix, visit, func(ctx context.Context, l *listing) error {
		if !ordered { // the rest of the listing is not what follows the last key
			l.fatal = fmt.Errorf("list %s*: a page has failed, and sluice.remote.endpoint %s does not list in order", prefix, c.endpoint)
			return nil
		}
		o := minio.ListObjectsOptions{Prefix: l.under, StartAfter: l.last, Recursive: true, FetchOwner: new(false)}
		for item := range c.core.ListObjectsIter(ctx, c.bucket, o) {
			switch {
			case item.Err != nil:
				return c.rejectionOf(item.Err)
			case item.Key <= o.StartAfter && strings.HasPrefix(item.Key, l.under): // the server ignores start-after
				continue
			}
			if ordered = ordered && item.Key > l.last; !l.add(bucket.Item{Key: item.Key, Size: item.Size, Modified: item.LastModified}) {
				return nil
			}
		}
		return ctx.Err() // the iterator ends silently with its context
	})
}
