package objectstore

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluicelog/sluice/log/bucket"
)

const (
	// azureVersion allows a write of 5,000 MiB, and marks the directories in a listing.
	azureVersion = "2021-08-06"
	// azureSkew is the largest difference between the clocks that Azure accepts.
	azureSkew = 15 * time.Minute
)

// azure implements bucket.Store on Azure Blob Storage.
type azure struct {
	service
	transport http.RoundTripper
	kept      keptProbe
}

// azureCall is a request for a blob, or for the container if the key is empty.
type azureCall struct {
	method, key string
	query       url.Values
	header      map[string]string
	body        io.Reader
	size        int64
	success     []int
}

// send returns a response of Azure that has one of the call's statuses. It follows no redirect.
func (a *azure) send(ctx context.Context, c azureCall) (*http.Response, error) {
	r, err := http.NewRequestWithContext(ctx, c.method, strings.TrimRight(a.endpoint, "/")+"/"+a.bucket, c.body)
	if err != nil {
		return nil, err
	}
	if c.key != "" {
		r.URL.Path += "/" + a.prefix + c.key
	}
	if r.URL.RawQuery, r.ContentLength = c.query.Encode(), c.size; c.size == 0 {
		r.Body = nil
	}
	for name, value := range c.header {
		if value != "" {
			r.Header.Set(name, value)
		}
	}
	r.Header.Set("X-Ms-Version", azureVersion)
	r.Header.Set("X-Ms-Date", time.Now().UTC().Format(http.TimeFormat))
	if k := a.keys.current(); k.bearer != "" {
		r.Header.Set("Authorization", "Bearer "+k.bearer)
	} else {
		r.Header.Set("Authorization", sharedKey(r, a.settings.Account, k.secret))
	}
	resp, err := a.transport.RoundTrip(r)
	if dns := new(*net.DNSError); errors.As(err, dns) && (*dns).IsNotFound && a.settings.Endpoint == "" {
		return nil, fmt.Errorf("check sluice.remote.account: %w", err)
	} else if err != nil {
		return nil, err
	}
	if slices.Contains(c.success, resp.StatusCode) && resp.Header.Get("X-Ms-Request-Id") != "" {
		storeHeader(ctx, resp)
		return resp, nil
	}
	defer resp.Body.Close()
	var detail struct{ Message string }
	_ = xml.NewDecoder(io.LimitReader(resp.Body, 64<<10)).Decode(&detail) // the code is in a header
	code := resp.Header.Get("X-Ms-Error-Code")
	return nil, &rejection{status: resp.StatusCode, missing: code == "BlobNotFound", diagnosis: a.diagnose(resp, code), text: code + ": " + detail.Message}
}

// sharedKey signs a request that has no standard header but Content-Length and Content-MD5.
func sharedKey(r *http.Request, account, secret string) string {
	key, _ := base64.StdEncoding.DecodeString(secret) // checked with the settings
	mac, length := hmac.New(sha256.New, key), ""
	if r.ContentLength > 0 {
		length = strconv.FormatInt(r.ContentLength, 10)
	}
	fmt.Fprintf(mac, "%s\n\n\n%s\n%s\n\n\n\n\n\n\n\n", r.Method, length, r.Header.Get("Content-Md5"))
	for _, name := range slices.Sorted(maps.Keys(r.Header)) {
		if strings.HasPrefix(name, "X-Ms-") {
			fmt.Fprintf(mac, "%s:%s\n", strings.ToLower(name), r.Header.Get(name))
		}
	}
	fmt.Fprintf(mac, "/%s%s", account, r.URL.EscapedPath())
	query := r.URL.Query()
	for _, name := range slices.Sorted(maps.Keys(query)) {
		fmt.Fprintf(mac, "\n%s:%s", name, query.Get(name))
	}
	return "SharedKey " + account + ":" + base64.StdEncoding.EncodeToString(mac.Sum(nil))
}

// diagnose names the setting that explains a response.
func (a *azure) diagnose(r *http.Response, code string) string {
	who := "the identity of sluice.remote.credentials=" + a.settings.Credentials
	if a.settings.Credentials == "static" {
		who = "sluice.remote.secret.access.key"
	}
	switch date, undated := http.ParseTime(r.Header.Get("Date")); {
	case code == "" && r.Header.Get("X-Ms-Request-Id") == "":
		return fmt.Sprintf("status %d from sluice.remote.endpoint %s is not a response of Azure Blob Storage", r.StatusCode, a.endpoint)
	case code == "ContainerNotFound" || code == "ContainerBeingDeleted":
		return fmt.Sprintf("the container %s of sluice.remote.url does not exist in sluice.remote.account %s", a.bucket, a.settings.Account)
	case code == "BlobArchived" || code == "BlobBeingRehydrated":
		return "the blob is archived, and cannot be read until it is rehydrated"
	case code == "KeyBasedAuthenticationNotPermitted":
		return "the account allows no keys; set sluice.remote.credentials to workload-identity or iam"
	case code == "AuthorizationPermissionMismatch":
		return fmt.Sprintf("%s lacks the role Storage Blob Data Contributor for the container %s", who, a.bucket)
	case r.StatusCode != http.StatusUnauthorized && r.StatusCode != http.StatusForbidden && code != "InvalidAuthenticationInfo":
		return ""
	case undated == nil && time.Since(date).Abs() >= azureSkew:
		return clocksDisagree
	case code == "AuthorizationFailure":
		who += " or this machine's network"
	}
	return fmt.Sprintf("the server rejects %s for sluice.remote.account %s", who, a.settings.Account)
}

// change sends a request whose response has no content.
func (a *azure) change(ctx context.Context, c azureCall) error {
	return a.attempt(ctx, strings.ToLower(c.method), c.key, func() error {
		resp, err := a.send(ctx, c)
		if err == nil {
			resp.Body.Close()
		}
		return err
	})
}

func (a *azure) Put(ctx context.Context, key string, body bucket.Body) error {
	lent := &lentReader{r: body.Reader}
	defer lent.end()
	return a.change(ctx, azureCall{
		method: http.MethodPut, key: key, body: lent, size: body.Size, success: []int{http.StatusCreated},
		header: map[string]string{"X-Ms-Blob-Type": "BlockBlob", "Content-Md5": base64.StdEncoding.EncodeToString(body.MD5[:])},
	})
}

func (a *azure) Delete(ctx context.Context, key string) error {
	return a.change(ctx, azureCall{method: http.MethodDelete, key: key, success: []int{http.StatusAccepted}})
}

func (a *azure) Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	return a.get(ctx, key, offset, length, func(span string) (io.ReadCloser, http.Header, error) {
		resp, err := a.send(ctx, azureCall{
			method: http.MethodGet, key: key, header: map[string]string{"X-Ms-Range": span}, success: []int{http.StatusOK, http.StatusPartialContent},
		})
		if err != nil {
			return nil, nil, err
		}
		return resp.Body, resp.Header, nil
	})
}

// azurePage is a page of a listing. Its pointers are nil if the document is something else.
type azurePage struct {
	XMLName xml.Name `xml:"EnumerationResults"`
	Blobs   *struct {
		BlobPrefix []struct{}
		Blob       []struct {
			Name     string
			Size     int64  `xml:"Properties>Content-Length"`
			Modified string `xml:"Properties>Last-Modified"`
			Type     string `xml:"Properties>ResourceType"`
		}
	}
	NextMarker *string
}

func (a *azure) page(ctx context.Context, prefix, marker string) (page azurePage, err error) {
	query := url.Values{"restype": {"container"}, "comp": {"list"}, "maxresults": {"1000"}, "prefix": {prefix}, "marker": {marker}}
	maps.DeleteFunc(query, func(_ string, value []string) bool { return value[0] == "" })
	resp, err := a.send(ctx, azureCall{method: http.MethodGet, query: query, success: []int{http.StatusOK}})
	if err != nil {
		return page, err
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(io.LimitReader(resp.Body, maxPageBytes))
	if err != nil || xml.Unmarshal(data, &page) != nil || page.Blobs == nil || page.Blobs.BlobPrefix != nil ||
		page.NextMarker == nil || marker != "" && *page.NextMarker == marker {
		return page, cmp.Or(err, errNoListing)
	}
	return page, nil
}

// List follows every marker, because a page before the last one may be empty.
func (a *azure) List(ctx context.Context, prefix string, visit func(bucket.Item) error) error {
	marker := ""
	return a.list(ctx, prefix, visit, func(ctx context.Context, l *listing) error {
		for {
			page, err := a.page(ctx, l.under, marker)
			if err != nil {
				return err
			}
			for _, blob := range page.Blobs.Blob {
				modified, _ := http.ParseTime(blob.Modified) // "sluice remote check" reports a wrong time
				if blob.Type != "directory" && !l.add(bucket.Item{Key: blob.Name, Size: blob.Size, Modified: modified}) {
					return nil
				}
			}
			if marker = *page.NextMarker; marker == "" {
				return nil
			}
		}
	})
}
