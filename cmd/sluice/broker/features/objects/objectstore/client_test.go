package objectstore

import (
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/log/bucket"

	"github.com/minio/minio-go/v7"
)

func staticAt(endpoint string, more ...string) []string {
	return append([]string{
		"sluice.remote.url=s3://bucket/p", "sluice.remote.endpoint=" + endpoint,
		"sluice.remote.access.key.id=HIDDEN1", "sluice.remote.secret.access.key=HIDDEN2",
	}, more...)
}

// TestErrorsNameTheSetting has the responses that SeaweedFS does not give.
func TestErrorsNameTheSetting(t *testing.T) {
	for _, c := range []struct {
		status     int
		body, want string
	}{
		{400, "<Error><Code>AuthorizationHeaderMalformed</Code><Region>eu-west-1</Region></Error>",
			`sluice.remote.region is us-east-1, but the bucket is in "eu-west-1"`},
		{301, "<Error><Code>PermanentRedirect</Code></Error>", "rejects sluice.remote.region"},
		{403, "<Error><Code>InvalidAccessKeyId</Code><Message>no key HIDDEN1</Message></Error>", "rejects sluice.remote.access.key.id"},
		{403, "<Error><Code>AccessDenied</Code></Error>", "has no permission"},
		{403, "<Error><Code>QuotaExceeded</Code><Message>HIDDEN1</Message></Error>", "the bucket is full"},
		{507, "<Error><Code>XMinioStorageFull</Code></Error>", "the bucket is full"},
		{503, "\x1b[2J<html>HIDDEN1", "status 503 from sluice.remote.endpoint"},
		{200, "the whole object", "ignored the requested range"},
	} {
		var requests atomic.Int32
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			requests.Add(1)
			w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
			w.WriteHeader(c.status)
			io.WriteString(w, c.body)
		}))
		s := open(t, staticAt(server.URL)...)
		_, err := s.Get(t.Context(), "k", 4, 5)
		if text := fmt.Sprint(err); !strings.Contains(text, c.want) || strings.Contains(text, "HIDDEN") || strings.Contains(text, "\x1b") ||
			requests.Load() != 1 {
			t.Errorf("after %d requests: got %v, want %q", requests.Load(), err, c.want)
		}
		server.Close()
	}
}

// hostRecorder is a transport that opens no connection.
type hostRecorder struct{ host string }

func (h *hostRecorder) RoundTrip(r *http.Request) (*http.Response, error) {
	h.host = r.URL.Host
	return nil, errors.New("not sent")
}

func TestRequestsGoToTheNamedEndpoint(t *testing.T) {
	for _, host := range []string{"s3.eu-west-1.amazonaws.com", "s3.dualstack.eu-west-1.amazonaws.com"} {
		c, sent := open(t, staticAt("https://"+host, "sluice.remote.region=eu-west-1")...).(*client), new(hostRecorder)
		must(t, c.connect(sent))
		if _, err := c.Get(t.Context(), "k", 0, 1); err == nil || sent.host != "bucket."+host {
			t.Errorf("a request for %s goes to %s: %v", host, sent.host, err)
		}
	}
}

func TestUnknownRegionIsNotAddressedAsAnother(t *testing.T) {
	for _, c := range []struct{ bucket, region, setting, want string }{
		{"bucket", "xx-new-1", "endpoint=", "bucket.s3.xx-new-1.amazonaws.com"},
		{"bucket", "cn-new-1", "endpoint=", "bucket.s3.cn-new-1.amazonaws.com.cn"},
		{"bucket", "xx-new-1", "path.style=true", "s3.xx-new-1.amazonaws.com"},
		{"bucket", "xx-new-1", "endpoint=https://s3.dualstack.xx-new-1.amazonaws.com", "bucket.s3.dualstack.xx-new-1.amazonaws.com"},
		{"bucket", "eu-west-1", "endpoint=https://s3.amazonaws.com", "bucket.s3.eu-west-1.amazonaws.com"},
		{"a.bucket", "us-east-1", "endpoint=https://s3.amazonaws.com", "s3.us-east-1.amazonaws.com"},
		{"a.bucket", "eu-west-1", "endpoint=", "s3.eu-west-1.amazonaws.com"},
		{"a.bucket", "xx-new-1", "endpoint=https://store.example", "store.example"},
		{"a.bucket", "xx-new-1", "endpoint=", ""},
	} {
		s, sent := open(t, staticAt("", "sluice.remote."+c.setting)...).(*client), new(hostRecorder)
		s.bucket, s.settings.Region = c.bucket, c.region
		err := s.connect(sent)
		if (c.want == "") != strings.Contains(fmt.Sprint(err), "sluice.remote.region "+c.region) || sent.host != "" {
			t.Errorf("%+v: %v, after a request to %q", c, err, sent.host)
		}
		if err != nil {
			continue
		}
		if _, err := s.Get(t.Context(), "k", 0, 1); err == nil || sent.host != c.want {
			t.Errorf("%+v: the request goes to %s: %v", c, sent.host, err)
		}
	}
}

func TestHungStoreReportsTheCause(t *testing.T) {
	release, dir := make(chan struct{}), t.TempDir()
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-release }))
	defer server.Close()
	defer close(release)
	must(t, syscall.Mkfifo(dir+"/k", 0o600))
	defer func() { // opening the pipe blocks until it has a writer
		writer, err := os.OpenFile(dir+"/k", os.O_RDWR, 0)
		must(t, err)
		writer.Close()
	}()
	for name, settings := range map[string][]string{
		"sluice.remote.endpoint": staticAt(server.URL), "the file system of sluice.remote.url": {"sluice.remote.url=file://" + dir},
	} {
		s, cause := open(t, settings...), errors.New("timed out")
		ctx, cancel := context.WithTimeoutCause(t.Context(), 50*time.Millisecond, cause)
		_, err := bucket.ReadAll(ctx, s, "k", 1)
		if cancel(); !errors.Is(err, cause) || !strings.Contains(err.Error(), name) && !strings.Contains(err.Error(), "no keys") {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestHungServerEndsWithTheContext(t *testing.T) {
	release := make(chan struct{})
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-release }))
	defer server.Close()
	defer close(release)
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	err := open(t, staticAt(server.URL)...).Put(ctx, "k", bucket.BodyOf(make([]byte, 32<<20)))
	if !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %v", err)
	}
}

func TestCAFile(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) }))
	defer server.Close()
	if err := open(t, staticAt(server.URL)...).Delete(t.Context(), "k"); !strings.Contains(fmt.Sprint(err), "sluice.remote.ca.file") {
		t.Errorf("with an unknown CA: %v", err)
	}
	file := filepath.Join(t.TempDir(), "ca.pem")
	must(t, os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600))
	must(t, open(t, staticAt(server.URL, "sluice.remote.ca.file="+file)...).Delete(t.Context(), "k"))
}

func TestCredentialsFileIsReadAgain(t *testing.T) {
	var signed atomic.Value
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		signed.Store(r.Header.Get("Authorization"))
		w.WriteHeader(http.StatusNoContent)
	}))
	defer server.Close()
	file := filepath.Join(t.TempDir(), "credentials")
	s := open(t, "sluice.remote.url=s3://bucket", "sluice.remote.endpoint="+server.URL, "sluice.remote.credentials=file",
		"sluice.remote.credentials.file="+file)
	profile := func(id string) string {
		return "[default]\naws_access_key_id=" + id + "\naws_secret_access_key=HIDDEN\n"
	}
	for _, step := range []struct{ content, want string }{
		{"[default]\nHIDDEN\n", "no valid [default] profile"},
		{profile("first"), "Credential=first/"},
		{"[default]\nHIDDEN\n", "Credential=first/"},
		{"[default]\n", "Credential=first/"},
		{profile("second"), "Credential=second/"},
	} {
		must(t, os.WriteFile(file, []byte(step.content), 0o600))
		cache := s.(*client).keys
		cache.refreshing = make(chan struct{})
		cache.refresh()
		cache.next = time.Now().Add(time.Hour)
		signed.Store("")
		err := s.Delete(t.Context(), "k")
		if got := fmt.Sprint(err, signed.Load()); !strings.Contains(got, step.want) || strings.Contains(got, "HIDDEN") {
			t.Errorf("%q: got %s, want %s", step.content, got, step.want)
		}
	}
}

// TestFailedRefreshDoesNotStopRequests: requests use the old keys without waiting, and resume after an outage that
// outlasts those keys.
func TestFailedRefreshDoesNotStopRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var hung atomic.Bool
		cache := &keyCache{fetch: func(ctx context.Context) (keys, error) {
			if hung.Load() {
				<-ctx.Done()
				return keys{}, ctx.Err()
			}
			return keys{id: "id", secret: "secret", expires: time.Now().Add(time.Hour)}, nil
		}}
		must(t, cache.await(t.Context()))
		hung.Store(true)
		for range 59 {
			time.Sleep(time.Minute)
			before := time.Now()
			if err := cache.await(t.Context()); err != nil || time.Since(before) > 0 {
				t.Fatalf("with valid keys: %v after %v", err, time.Since(before))
			}
		}
		time.Sleep(2 * time.Minute)
		if cache.await(t.Context()) == nil {
			t.Error("expired keys are used")
		}
		hung.Store(false)
		time.Sleep(retryEvery)
		must(t, cache.await(t.Context()))
	})
}

func TestStaleKeysAreRefreshed(t *testing.T) {
	for code, want := range map[string]bool{"ExpiredToken": true, "InvalidToken": true, "InvalidAccessKeyId": true, "AccessDenied": false} {
		synctest.Test(t, func(t *testing.T) {
			fetches := 0
			c := &client{service: service{keys: &keyCache{fetch: func(context.Context) (keys, error) {
				fetches++
				return keys{id: "id", secret: "secret", expires: time.Now().Add(time.Hour)}, nil
			}}}}
			must(t, c.keys.await(t.Context()))
			time.Sleep(time.Minute)
			err := c.request(t.Context(), "put", "k", func() error { return minio.ErrorResponse{Code: code, StatusCode: http.StatusBadRequest} })
			if synctest.Wait(); err == nil || (fetches == 2) != want {
				t.Errorf("%s: %v, and %d fetches", code, err, fetches)
			}
		})
	}
}

func TestSourceThatIgnoresItsDeadlineIsAbandoned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls atomic.Int32
		cache := &keyCache{fetch: abandonable(func(context.Context) (keys, error) {
			if calls.Add(1) == 1 {
				time.Sleep(time.Hour)
			}
			return keys{id: "id", secret: "secret"}, nil
		})}
		if cache.await(t.Context()) == nil {
			t.Error("the first refresh has succeeded")
		}
		time.Sleep(retryEvery)
		must(t, cache.await(t.Context()))
		time.Sleep(time.Hour)
	})
}
