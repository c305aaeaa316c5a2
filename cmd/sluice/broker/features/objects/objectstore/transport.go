package objectstore

import (
	"bytes"
	"cmp"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
)

// s3Transport adds Google's token to the requests of minio-go. It also rejects the responses that minio-go would take
// for a success or an empty listing, such as the HTML page of a proxy.
type s3Transport struct {
	next http.RoundTripper
	host string // the only one that gets a token
	keys *keyCache
}

func (t s3Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	if token := t.keys.current().bearer; token != "" && r.URL.Hostname() == t.host {
		r = r.Clone(r.Context())
		r.Header.Set("Authorization", "Bearer "+token)
	}
	resp, err := t.next.RoundTrip(r)
	if err != nil || resp.StatusCode/100 != 2 {
		return resp, err
	}
	storeHeader(r.Context(), resp)
	switch status, lists := resp.StatusCode, r.URL.Query().Has("list-type"); {
	case lists && status == http.StatusOK:
		if err := checkPage(resp); err != nil {
			return nil, err
		}
		return resp, nil
	case r.Method != http.MethodGet && status == http.StatusOK && isForeignPage(r, resp):
		resp.Body.Close()
		return nil, errors.New("the response has status 200, but lacks the ETag of an S3 write or is a page of something other than S3")
	case status == http.StatusOK, status == http.StatusNoContent && r.Method == http.MethodDelete,
		status == http.StatusPartialContent && r.Header.Get("Range") != "":
		return resp, nil
	}
	resp.Body.Close()
	return nil, fmt.Errorf("unexpected status %d", resp.StatusCode)
}

// isForeignPage consumes the start of the body. S3 sends none after a write, and some imitations repeat the ETag in it.
// The header alone proves nothing, because a web server adds it to a static page.
func isForeignPage(r *http.Request, resp *http.Response) bool {
	etag := strings.Trim(resp.Header.Get("Etag"), `"`)
	body, err := io.ReadAll(io.LimitReader(resp.Body, 4<<10))
	if etag == "" {
		return err != nil || len(body) > 0 || r.Method == http.MethodPut
	}
	return err != nil || len(bytes.TrimSpace(body)) > 0 && !bytes.Contains(body, []byte(etag))
}

// checkPage replaces the body of a listing with a copy.
func checkPage(resp *http.Response) error {
	defer resp.Body.Close()
	var page struct {
		XMLName        xml.Name
		IsTruncated    *bool // marks a listing whose root has another name, which most clients ignore
		CommonPrefixes []struct{ Prefix string }
	}
	data, err := io.ReadAll(io.LimitReader(resp.Body, maxPageBytes))
	if err != nil || xml.Unmarshal(data, &page) != nil || page.XMLName.Local != "ListBucketResult" && page.IsTruncated == nil ||
		len(page.CommonPrefixes) > 0 && page.CommonPrefixes[0].Prefix != "" {
		return cmp.Or(err, errNoListing)
	}
	resp.Body = io.NopCloser(bytes.NewReader(data))
	return nil
}
