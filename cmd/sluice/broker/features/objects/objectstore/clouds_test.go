package objectstore

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7/pkg/signer"

	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/remotetest/azurite"
	"github.com/sluicelog/sluice/log/remotetest/seaweed"
)

func serve(t *testing.T, handler http.HandlerFunc) string {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return server.URL
}

func azureContracts(t *testing.T) {
	t.Parallel()
	server := azurite.Start(t)
	server.Put(t, "a/day=12/neighbour", []byte("x"))
	contract(t, open(t, server.Settings("a/day=1")...), checkObjects)
	for _, source := range []string{"azblob workload-identity", "azblob iam"} {
		issuer := newIssuer(t, source)
		issuer.set(func() { issuer.token = azurite.Token })
		contract(t, issuer.open(append(server.Settings(strings.Fields(source)[1]), "sluice.remote.secret.access.key=")...), 3)
	}
	for setting, want := range map[string]string{
		"sluice.remote.url=azblob://absent/a":      "the container absent of sluice.remote.url does not exist",
		"sluice.remote.account=other":              "sluice.remote.account other",
		"sluice.remote.secret.access.key=WRONG222": "the server rejects sluice.remote.secret.access.key",
	} {
		for op, err := range callAll(t, open(t, append(server.Settings("a"), setting)...)) {
			if text := fmt.Sprint(err); !strings.Contains(text, want) || strings.Contains(text, "WRONG") || errors.Is(err, bucket.ErrNotFound) {
				t.Errorf("%s with %s: got %v, want %q", op, setting, err, want)
			}
		}
	}
}

// googleContracts puts a front end before an S3 server. It checks the token, and has only what Google's XML API has.
func googleContracts(t *testing.T, server *seaweed.Server) {
	contract(t, open(t, append(server.Settings(""), "sluice.remote.url=gs://"+seaweed.Bucket+"/hmac")...), 3)
	target, err := url.Parse(server.Endpoint)
	must(t, err)
	proxy := &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(target)
			r.Out.Host = target.Host
			r.Out.Header.Set("X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD")
			r.Out = signer.SignV4(*r.Out, seaweed.KeyID, seaweed.Secret, "", "us-east-1")
		},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) },
	}
	front := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer HIDDEN-1" || r.Method == http.MethodPost || r.Header.Get("X-Amz-Date") != "" {
			t.Errorf("%s %s has the headers %v", r.Method, r.URL, r.Header)
		}
		proxy.ServeHTTP(w, r)
	})
	for _, source := range []string{"file", "iam"} {
		contract(t, newIssuer(t, "gs "+source).open("sluice.remote.url=gs://"+seaweed.Bucket+"/"+source, "sluice.remote.endpoint="+front), 3)
	}
}

func TestGoogleSignatureOmitsAcceptEncoding(t *testing.T) {
	s := open(t, scripted("gs", serve(t, func(w http.ResponseWriter, r *http.Request) {
		if signed := r.Header.Get("Authorization"); !strings.Contains(signed, "/auto/s3/") || strings.Contains(signed, "accept-encoding") {
			t.Errorf("%s is signed with %s", r.Method, signed)
		}
		w.WriteHeader(http.StatusForbidden)
	}))...)
	callAll(t, s)
}

// TestDefaultEndpoints sends no request.
func TestDefaultEndpoints(t *testing.T) {
	google, blobs := open(t, scripted("gs", "")...).(*client), open(t, scripted("azblob", "")...).(*azure)
	if google.endpoint != "https://storage.googleapis.com" || blobs.endpoint != "https://acme.blob.core.windows.net" {
		t.Errorf("the endpoints are %s and %s", google.endpoint, blobs.endpoint)
	}
}
