package objectstore

import (
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/remotetest/seaweed"
)

func wantKept(t *testing.T, s bucket.Store, want string) {
	t.Helper()
	if got, err := s.(bucket.Lifecycle).KeepsDeleted(t.Context()); got != want || err != nil {
		t.Errorf("deleted data is kept by %q, %v; want %q", got, err, want)
	}
}

// announced writes an object, and requires that a read announces the same as the write.
func announced(t *testing.T, s bucket.Store, key string) (written bucket.Expiry) {
	t.Helper()
	body := bucket.BodyOf([]byte("records"))
	body.Announce = func(e bucket.Expiry) { written = e }
	must(t, s.Put(t.Context(), key, body))
	if read, err := s.(bucket.Lifecycle).ExpiryOf(t.Context(), key); read != written || err != nil {
		t.Errorf("%s: the write announces %v, and a read %v, %v", key, written, read, err)
	}
	return written
}

// notes runs a short check that must pass.
func notes(t *testing.T, s bucket.Store) (all string) {
	t.Helper()
	for _, r := range (&checker{store: s, timeout: time.Minute, objects: 1}).run(t.Context()) {
		if r.Error != "" {
			t.Errorf("%s: %s", r.Step, r.Error)
		}
		all += r.Note
	}
	return all
}

func TestMinIO(t *testing.T) {
	t.Parallel()
	server := seaweed.StartMinIO(t)
	owner, least := open(t, server.Settings("p")...), open(t, server.LeastSettings("p")...)
	contract(t, least, 3)
	wantKept(t, owner, "")

	server.SetQuota(1)
	if err := least.Put(t.Context(), "k", bucket.BodyOf([]byte("records"))); !errors.Is(err, bucket.ErrFull) {
		t.Errorf("a write beyond the quota: %v", err)
	}
	server.SetQuota(0)

	server.SetRules(seaweed.Rule{ID: "one month", Prefix: "p/topics/", Days: 30})
	expiry := announced(t, least, "topics/a"+bucket.DataSuffix)
	if days := time.Until(expiry.At).Hours() / 24; expiry.Rule != "one month" || days < 29.9 || days > 31 {
		t.Errorf("got %v", expiry)
	}
	if got := notes(t, least); !strings.HasPrefix(got, expiry.Describe("an object of a topic")) || strings.Contains(got, "versions") {
		t.Errorf("with a rule for topics, the check notes %q", got)
	}

	server.SetVersioning(true)
	server.SetRules(seaweed.Rule{ID: "old versions", Days: 1, Noncurrent: true})
	for range 2 {
		if expiry := announced(t, least, "topics/a"+bucket.DataSuffix); expiry.Announced() {
			t.Errorf("with a rule for old versions: %v", expiry)
		}
	}
	wantKept(t, owner, versioning)
	if got := notes(t, least); !strings.HasPrefix(got, "the bucket has versioning") {
		t.Errorf("with versioning, the check notes %q", got)
	}
	if least.(*client).kept.last.Load() == nil {
		t.Error("the keys could read the bucket's versioning, so nothing has tested the probe")
	}

	server.SetVersioning(false)
	wantKept(t, owner, suspendedVersioning)
}

// TestKeepsDeletedNeedsConfirmation has the responses of the stores that have no emulator with these features.
func TestKeepsDeletedNeedsConfirmation(t *testing.T) {
	for name, c := range map[string]struct {
		scheme, header, value string
		read                  int // the status of any GET
		want                  string
	}{
		"R2":                         {"s3", "X-Amz-Version-Id", "1", http.StatusNotImplemented, ""},
		"Google without permission":  {"gs", "X-Goog-Generation", "1", http.StatusForbidden, ""},
		"Azure":                      {"azblob", "X-Ms-Delete-Type-Permanent", "true", http.StatusNotFound, ""},
		"Azure with soft delete":     {"azblob", "X-Ms-Delete-Type-Permanent", "false", http.StatusNotFound, softDelete},
		"Azure with versions":        {"azblob", "X-Ms-Version-Id", "1", http.StatusOK, versioning},
		"Azure without that version": {"azblob", "X-Ms-Version-Id", "1", http.StatusNotFound, ""},
	} {
		t.Run(name, func(t *testing.T) {
			statuses := map[string]int{http.MethodGet: c.read, http.MethodPut: http.StatusOK, http.MethodDelete: http.StatusNoContent}
			if c.scheme == "azblob" {
				statuses[http.MethodPut] = http.StatusCreated
				statuses[http.MethodDelete] = http.StatusAccepted
			}
			endpoint := serve(t, func(w http.ResponseWriter, r *http.Request) {
				for name, value := range map[string]string{c.header: c.value, "Etag": "1", "X-Ms-Request-Id": "1", "X-Ms-Error-Code": "BlobNotFound"} {
					w.Header().Set(name, value)
				}
				w.WriteHeader(statuses[r.Method])
			})
			wantKept(t, open(t, scripted(c.scheme, endpoint)...), c.want)
		})
	}
}

func TestExpiryHeaders(t *testing.T) {
	const date = "Sun, 23 Dec 2040 00:00:00 GMT"
	at := time.Date(2040, 12, 23, 0, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		name, value string
		want        bucket.Expiry
	}{
		{"X-Amz-Expiration", `expiry-date="` + date + `", rule-id="one%20month"`, bucket.Expiry{At: at, Rule: "one month"}},
		{"X-Amz-Expiration", `expiry-date="` + date + `", rule-id="100%"`, bucket.Expiry{At: at, Rule: "100%"}},
		{"X-Amz-Expiration", "NotImplemented", bucket.Expiry{}},
		{"X-Goog-Expiration", date, bucket.Expiry{At: at}},
	} {
		if got := expiryIn(http.Header{c.name: {c.value}}); !got.At.Equal(c.want.At) || got.Rule != c.want.Rule {
			t.Errorf("%s: %s: got %v", c.name, c.value, got)
		}
	}
}
