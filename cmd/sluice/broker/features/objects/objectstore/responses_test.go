package objectstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicelog/sluice/log/bucket"
)

var schemes = []string{"s3", "gs", "azblob"}

// scripted returns the settings of a store with static keys and the prefix p.
func scripted(scheme, endpoint string) []string {
	settings := staticAt(endpoint, "sluice.remote.url="+scheme+"://bucket/p", "sluice.remote.secret.access.key=HIDDEN22")
	if scheme == "azblob" {
		settings = append(settings, "sluice.remote.account=acme", "sluice.remote.access.key.id=")
	}
	return settings
}

func callAll(t *testing.T, s bucket.Store) map[string]error { return callAllUntil(t.Context(), s) }

func callAllUntil(ctx context.Context, s bucket.Store) map[string]error {
	_, getErr := bucket.ReadAll(ctx, s, "k", 1<<20)
	return map[string]error{
		"get": getErr, "put": s.Put(ctx, "k", bucket.BodyOf([]byte("x"))), "delete": s.Delete(ctx, "k"),
		"list": s.List(ctx, "", func(bucket.Item) error { return nil }),
	}
}

// TestOnlyAMissingObjectIsNotFound combines statuses with the bodies of a store and of something in front of it.
func TestOnlyAMissingObjectIsNotFound(t *testing.T) {
	t.Parallel()
	elsewhere := serve(t, func(http.ResponseWriter, *http.Request) { t.Error("a redirect was followed") })
	for _, scheme := range schemes {
		s, server := newScript(t, scheme)
		missing := map[bool]string{true: "BlobNotFound", false: "NoSuchKey"}[scheme == "azblob"]
		for _, status := range []int{202, 204, 206, 301, 302, 307, 400, 401, 403, 404, 409, 410, 416, 500, 503} {
			for _, code := range []string{missing, "NoSuchBucket", "ContainerNotFound", "ResourceNotFound", "", "<html>Not Found</html>", "{}"} {
				isCode := len(code) > 2 && code[0] != '<'
				if isCode && status < 300 {
					continue
				}
				if isCode {
					server.respond(status, "<Error><Code>"+code+"</Code><Message>HIDDEN22</Message></Error>", "Location", elsewhere, "X-Ms-Error-Code", code)
				} else {
					server.respond(status, code, "Location", elsewhere, "X-Ms-Request-Id", "", "Last-Modified", "")
				}
				for op, err := range callAll(t, s) {
					absent := status == 404 && code == missing
					succeeds := op == "delete" && (absent || status == 204 && scheme != "azblob")
					if errors.Is(err, bucket.ErrNotFound) != (absent && op == "get") || (err == nil) != succeeds ||
						strings.Contains(fmt.Sprint(err), "HIDDEN") || server.requests.Load() != 4 {
						t.Errorf("%s %s, %d %q: %v after %d requests", scheme, op, status, code, err, server.requests.Load())
					}
				}
			}
		}
	}
}

// TestPageOfAProxyIsNoWrite has the page with which a firewall rejects a request, under status 200.
func TestPageOfAProxyIsNoWrite(t *testing.T) {
	t.Parallel()
	for _, scheme := range schemes {
		s, server := newScript(t, scheme)
		for _, page := range []string{"<html><body>Request Rejected</body></html>", "<Error><Code>InternalError</Code></Error>", "{}"} {
			server.respond(200, page, "X-Ms-Request-Id", "", "Last-Modified", "")
			for op, err := range callAll(t, s) {
				if err == nil || errors.Is(err, bucket.ErrNotFound) {
					t.Errorf("%s %s, %q: %v", scheme, op, page, err)
				}
			}
		}
	}
}

// TestETagDoesNotProveAWrite has a static page, to which a web server adds the ETag of its file.
func TestETagDoesNotProveAWrite(t *testing.T) {
	t.Parallel()
	s, server := newScript(t, "s3")
	for body, stored := range map[string]bool{
		"": true, "\n": true, "<PutObjectResponse><ETag>&#34;5f3a-2b&#34;</ETag></PutObjectResponse>": true,
		"<html><body>Down for maintenance</body></html>": false, `{"status":"blocked"}`: false,
	} {
		for _, encoding := range []string{"identity", "chunked"} {
			server.respond(200, body, "Etag", `"5f3a-2b"`, "Transfer-Encoding", encoding)
			if err := s.Put(t.Context(), "k", bucket.BodyOf([]byte("x"))); (err == nil) != stored {
				t.Errorf("%q, %s: %v", body, encoding, err)
			}
		}
	}
}

func TestListingMayHaveAnotherRoot(t *testing.T) {
	t.Parallel()
	s, server := newScript(t, "s3")
	server.respond(200, "<ListObjectsV2Output><IsTruncated>false</IsTruncated><Contents><Key>p/k</Key><Size>7</Size><LastModified>"+
		time.Now().UTC().Format(time.RFC3339)+"</LastModified></Contents></ListObjectsV2Output>")
	if got := keysOf(t, s, ""); !slices.Equal(got, []string{"k=7"}) {
		t.Errorf("listed %q", got)
	}
}

// script is a server that repeats one response.
type script struct {
	handler  atomic.Pointer[http.HandlerFunc]
	requests atomic.Int32
}

func newScript(t *testing.T, scheme string) (bucket.Store, *script) {
	s := new(script)
	return open(t, scripted(scheme, serve(t, func(w http.ResponseWriter, r *http.Request) { (*s.handler.Load())(w, r) }))...), s
}

// respond sets the response, which has the headers of a store and some pairs of a name and a value.
func (s *script) respond(status int, body string, header ...string) {
	s.requests.Store(0)
	s.handler.Store(new(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		s.requests.Add(1)
		w.Header().Set("X-Ms-Request-Id", "1")
		w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
		for pair := range slices.Chunk(header, 2) {
			w.Header().Set(pair[0], pair[1])
		}
		w.WriteHeader(status)
		io.WriteString(w, body)
	})))
}

func TestOnlyAWholeListingIsAccepted(t *testing.T) {
	t.Parallel()
	const (
		s3Page    = "<ListBucketResult><IsTruncated>false</IsTruncated><Contents><Key>p/k</Key></Contents></ListBucketResult>"
		azurePage = "<EnumerationResults><Blobs><Blob><Name>p/k</Name></Blob></Blobs><NextMarker/></EnumerationResults>"
	)
	for scheme, page := range map[string]string{"s3": s3Page, "azblob": azurePage} {
		bodies := []string{
			page, "<html><body>Sign in</body></html>", "{}", "<Error><Code>InternalError</Code></Error>", "<ListAllMyBucketsResult/>",
			"<ListBucketResult><CommonPrefixes><Prefix>p/a/</Prefix></CommonPrefixes></ListBucketResult>",
			"<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>",
			"<EnumerationResults><Containers/><NextMarker/></EnumerationResults>", "<EnumerationResults><Blobs/></EnumerationResults>",
			"<EnumerationResults><Blobs><BlobPrefix/></Blobs><NextMarker/></EnumerationResults>",
			"<EnumerationResults><Blobs/><NextMarker>same</NextMarker></EnumerationResults>",
		}
		for n := range len(page) {
			bodies = append(bodies, page[:n])
		}
		s, server := newScript(t, scheme)
		for _, body := range bodies {
			server.respond(200, body)
			err := s.List(t.Context(), "", func(bucket.Item) error { return nil })
			if (err == nil) != (body == page) {
				t.Errorf("%s, %q: %v", scheme, body, err)
			}
		}
	}
}

// TestAzureListing has empty pages, failed pages, and the directories and order of a hierarchical namespace.
func TestAzureListing(t *testing.T) {
	t.Parallel()
	entry := func(name, kind string) string {
		return "<Blob><Name>p/" + name + "</Name><Properties><Last-Modified>" + time.Now().UTC().Format(http.TimeFormat) +
			"</Last-Modified><ResourceType>" + kind + "</ResourceType><Content-Length>7</Content-Length></Properties></Blob>"
	}
	pages := []string{"", entry("a", "directory") + entry("a/x", "file"), "", "", entry("a-b", "file"), entry("c", "directory"), ""}
	var requests atomic.Int32
	s := open(t, scripted("azblob", serve(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Ms-Request-Id", "1")
		n, _ := strconv.Atoi(r.FormValue("marker"))
		next := strconv.Itoa(n + 1)
		if n == len(pages)-1 {
			next = ""
		}
		page := fmt.Sprintf("\ufeff<?xml version=\"1.0\" encoding=\"utf-8\"?><EnumerationResults><Blobs>%s</Blobs>"+
			"<NextMarker>%s</NextMarker></EnumerationResults>", pages[n], next)
		if requests.Add(1)%3 == 0 {
			page = page[:len(page)-5]
		}
		io.WriteString(w, page)
	}))...)
	if got := keysOf(t, s, ""); !slices.Equal(got, []string{"a/x=7", "a-b=7"}) {
		t.Errorf("listed %q", got)
	}
}

func TestUnorderedListingIsNotResumed(t *testing.T) {
	if listed, err := listFrom(t, []string{"p/a/3", "p/a/2", "p/a/1"}, 3); !strings.Contains(fmt.Sprint(err), "in order") {
		t.Errorf("got %q, %v", listed, err)
	}
}

func TestShortResponseIsNotAShortObject(t *testing.T) {
	for _, scheme := range schemes {
		s, server := newScript(t, scheme)
		for _, header := range [][]string{
			{"Content-Range", "bytes 2-4/100"}, {"Content-Range", "bytes 2-9/100"}, {"Content-Range", "bytes 0-2/3"}, {},
			{"Content-Range", "bytes 2-9/100", "Content-Length", "8"},
		} {
			server.respond(206, "abc", header...)
			body, err := s.Get(t.Context(), "k", 2, 8)
			if err == nil {
				_, err = io.ReadAll(body)
				body.Close()
			}
			if err == nil {
				t.Errorf("%s: 3 of 8 bytes with %q are accepted", scheme, header)
			}
		}
	}
}

func TestAzureErrorsNameTheCause(t *testing.T) {
	s, server := newScript(t, "azblob")
	for _, c := range []struct {
		status           int
		code, date, want string
	}{
		{409, "BlobArchived", "", "the blob is archived"},
		{403, "AuthorizationPermissionMismatch", "", "Storage Blob Data Contributor"},
		{403, "KeyBasedAuthenticationNotPermitted", "", "sluice.remote.credentials"},
		{403, "AuthorizationFailure", "", "network"},
		{403, "AuthenticationFailed", "", "rejects sluice.remote.secret.access.key for sluice.remote.account acme"},
		{403, "AuthenticationFailed", "Mon, 02 Jan 2006 15:04:05 GMT", "clocks"},
		{503, "ServerBusy", "", "status 503 from sluice.remote.endpoint"},
	} {
		server.respond(c.status, "", "X-Ms-Error-Code", c.code, "Date", c.date)
		_, err := s.Get(t.Context(), "k", 0, -1)
		if text := fmt.Sprint(err); !strings.Contains(text, c.want) || !strings.Contains(text, c.code) || errors.Is(err, bucket.ErrNotFound) {
			t.Errorf("got %v, want %q", err, c.want)
		}
	}
}

func TestThrottledWriteWaits(t *testing.T) {
	t.Parallel()
	s, server := newScript(t, "gs")
	server.respond(429, "")
	began := time.Now()
	err := s.Put(t.Context(), "owner", bucket.BodyOf(nil))
	if err == nil || time.Since(began) < time.Second {
		t.Errorf("%v after %v", err, time.Since(began))
	}
}

func TestEveryCallEndsWithItsContext(t *testing.T) {
	t.Parallel()
	for _, scheme := range schemes {
		s := open(t, scripted(scheme, serve(t, func(http.ResponseWriter, *http.Request) { <-t.Context().Done() }))...)
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		for op, err := range callAllUntil(ctx, s) {
			if !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("%s %s: %v", scheme, op, err)
			}
		}
		cancel()
	}
}

func TestWriteNeedsAnETag(t *testing.T) {
	t.Parallel()
	s, server := newScript(t, "s3")
	for _, body := range []string{"", "\n"} {
		server.respond(200, body, "Etag", "")
		if err := s.Put(t.Context(), "k", bucket.BodyOf([]byte("x"))); err == nil {
			t.Errorf("status 200 with the body %q and no ETag counts as stored", body)
		}
	}
}
