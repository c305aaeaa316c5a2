package objectstore

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/log/bucket"
)

// client implements bucket.Store.
type client struct {
	settings config.Remote
	bucket   string
	prefix   string // empty, or ends in a slash
	endpoint string
	keys     *keyCache
	core     *minio.Core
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
			Creds: credentials.New(provider{c.keys}), Secure: u.Scheme == "https", Transport: transport,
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
	return credentials.Value{AccessKeyID: k.id, SecretAccessKey: k.secret, SessionToken: k.token, SignerType: credentials.SignatureV4}, nil
}

// keySource returns the one source of credentials that the settings name.
func keySource(settings config.Remote, static keys) func(context.Context) (keys, error) {
	return func(ctx context.Context) (keys, error) {
		var source credentials.Provider
		switch settings.Credentials {
		case "environment":
			source = &credentials.EnvAWS{}
		case "file":
			source = &credentials.FileAWSCredentials{Filename: settings.CredentialsFile, Profile: "default"}
		case "iam":
			source = &credentials.IAM{Region: settings.Region}
		default:
			return static, nil
		}
		v, err := source.RetrieveWithCredContext(&credentials.CredContext{Client: &http.Client{Timeout: refreshTimeout}, Context: ctx})
		if err != nil && settings.Credentials == "file" && !errors.As(err, new(*fs.PathError)) {
			// The parser quotes the line that it rejects.
			err = fmt.Errorf("%s has no valid [default] profile", settings.CredentialsFile)
		}
		return keys{v.AccessKeyID, v.SecretAccessKey, v.SessionToken, v.Expiration}, err
	}
}

// request runs one operation with valid keys, and explains its failure.
func (c *client) request(ctx context.Context, op, key string, do func() error) error {
	if err := c.keys.await(ctx); err != nil {
		return fmt.Errorf("%s %s: no keys from sluice.remote.credentials=%s: %w", op, key, c.settings.Credentials, err)
	}
	used := c.keys.current()
	err := do()
	var response minio.ErrorResponse
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return fmt.Errorf("%s %s: no response from sluice.remote.endpoint %s: %w", op, key, c.endpoint, context.Cause(ctx))
	case !errors.As(err, &response):
		if urlErr := new(*url.Error); errors.As(err, urlErr) {
			err = (*urlErr).Err
		}
		return fmt.Errorf("%s %s at sluice.remote.endpoint %s: %w", op, key, c.endpoint, err)
	case response.Code == minio.NoSuchKey:
		return fmt.Errorf("%s: %w", key, bucket.ErrNotFound)
	}
	text := c.keys.current().redact(used.redact(response.Code + ": " + response.Error()))
	return fmt.Errorf("%s %s: %s (%.200q)", op, key, c.diagnose(response), text)
}

// diagnose names the setting that explains a response.
func (c *client) diagnose(r minio.ErrorResponse) string {
	id, secret := "sluice.remote.access.key.id", "sluice.remote.secret.access.key"
	if from := "sluice.remote.credentials=" + c.settings.Credentials; c.settings.Credentials != "static" {
		id, secret = "the access key from "+from, "the secret from "+from
	}
	switch {
	case r.Region != "" && r.Region != c.settings.Region && r.StatusCode < http.StatusForbidden:
		return fmt.Sprintf("sluice.remote.region is %s, but the bucket is in %.64q", c.settings.Region, r.Region)
	case r.Code == minio.AuthorizationHeaderMalformed || r.Code == minio.InvalidRegion || r.StatusCode == http.StatusMovedPermanently:
		return "the server rejects sluice.remote.region " + c.settings.Region
	case r.Code == minio.NoSuchBucket || r.Code == minio.InvalidBucketName:
		return fmt.Sprintf("the bucket %s of sluice.remote.url does not exist at sluice.remote.endpoint %s", c.bucket, c.endpoint)
	case r.Code == "InvalidAccessKeyId" || r.Code == "ExpiredToken" || r.Code == "InvalidToken":
		return "the server rejects " + id
	case r.Code == "SignatureDoesNotMatch":
		return "the server rejects " + secret
	case r.Code == "RequestTimeTooSkewed":
		return "the clocks of this machine and the server disagree"
	case r.StatusCode == http.StatusForbidden:
		return fmt.Sprintf("%s has no permission for this request in the bucket %s", id, c.bucket)
	}
	return fmt.Sprintf("status %d from sluice.remote.endpoint %s", r.StatusCode, c.endpoint)
}

func (c *client) Put(ctx context.Context, key string, body bucket.Body) error {
	lent := &lentReader{r: body.Reader}
	defer lent.end()
	return c.request(ctx, "put", key, func() error {
		// Content-MD5 is signed and protects the body, so it needs no chunked signature, which some servers lack.
		_, err := c.core.PutObject(ctx, c.bucket, c.prefix+key, lent, body.Size, base64.StdEncoding.EncodeToString(body.MD5[:]), "",
			minio.PutObjectOptions{DisableContentSha256: true})
		return err
	})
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

func (c *client) Get(ctx context.Context, key string, offset, length int64) (body io.ReadCloser, err error) {
	var o minio.GetObjectOptions
	switch {
	case length >= 0:
		o.Set("Range", fmt.Sprintf("bytes=%d-%d", offset, offset+max(length, 1)-1))
	case offset > 0:
		o.Set("Range", fmt.Sprintf("bytes=%d-", offset))
	}
	err = c.request(ctx, "get", key, func() (err error) {
		var header http.Header
		body, _, header, err = c.core.GetObject(ctx, c.bucket, c.prefix+key, o)
		switch {
		case minio.ToErrorResponse(err).StatusCode == http.StatusRequestedRangeNotSatisfiable:
			body, err = http.NoBody, nil
		case err == nil && offset > 0 && header.Get("Content-Length") != "0" &&
			!strings.HasPrefix(header.Get("Content-Range"), fmt.Sprintf("bytes %d-", offset)):
			body.Close()
			err = errors.New("the server ignored the requested range")
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	if length < 0 {
		return body, nil
	}
	return struct {
		io.Reader
		io.Closer
	}{io.LimitReader(body, length), body}, nil
}

func (c *client) Delete(ctx context.Context, key string) error {
	err := c.request(ctx, "delete", key, func() error {
		return c.core.RemoveObject(ctx, c.bucket, c.prefix+key, minio.RemoveObjectOptions{})
	})
	if errors.Is(err, bucket.ErrNotFound) {
		return nil
	}
	return err
}
