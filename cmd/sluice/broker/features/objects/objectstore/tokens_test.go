package objectstore

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/log/bucket"
)

var privateKey = sync.OnceValue(func() string {
	key, _ := rsa.GenerateKey(rand.Reader, 2048)
	return string(pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)}))
})

// issuer is the token server of a source, which is a scheme and a value of sluice.remote.credentials.
type issuer struct {
	t                 *testing.T
	source, url, file string
	env               map[string]string

	mu       sync.Mutex
	identity string // that the file must have
	token    string
	seconds  int
	fault    http.HandlerFunc
}

func newIssuer(t *testing.T, source string) *issuer {
	i := &issuer{t: t, source: source, file: filepath.Join(t.TempDir(), "identity"), token: "HIDDEN-1", seconds: 3600}
	i.url = serve(t, i.issue)
	i.env = map[string]string{
		"AZURE_CLIENT_ID": "client", "AZURE_TENANT_ID": "tenant", "AZURE_AUTHORITY_HOST": i.url + "/", "AZURE_FEDERATED_TOKEN_FILE": i.file,
	}
	i.rotate("first")
	return i
}

func (i *issuer) set(change func()) {
	i.mu.Lock()
	defer i.mu.Unlock()
	change()
}

// rotate replaces the file, and stops accepting the old one.
func (i *issuer) rotate(identity string) {
	content := []byte("eyJHIDDEN." + identity + "\n")
	if i.source == "gs file" {
		content, _ = json.Marshal(map[string]string{
			"type": "service_account", "client_email": identity, "private_key": privateKey(), "token_uri": i.url + "/token",
		})
	}
	i.set(func() {
		i.identity = identity
		must(i.t, os.WriteFile(i.file, content, 0o600))
	})
}

func (i *issuer) issue(w http.ResponseWriter, r *http.Request) {
	i.mu.Lock()
	identity, token, seconds, fault := i.identity, i.token, fmt.Sprint(i.seconds), i.fault
	i.mu.Unlock()
	if r.ParseForm(); fault != nil {
		fault(w, r)
		return
	}
	var right bool
	switch request := r.Method + " " + r.URL.Path; i.source {
	case "azblob workload-identity":
		right = request == "POST /tenant/oauth2/v2.0/token" && r.FormValue("client_assertion") == "eyJHIDDEN."+identity &&
			r.FormValue("client_id") == "client" && r.FormValue("scope") == "https://storage.azure.com/.default"
	case "azblob iam":
		seconds, right = `"`+seconds+`"`, request == "GET /metadata/identity/oauth2/token" && r.Header.Get("Metadata") == "true" &&
			r.FormValue("client_id") == "client" && r.FormValue("resource") == "https://storage.azure.com/"
	case "gs iam":
		right = request == "GET /computeMetadata/v1/instance/service-accounts/default/token" && r.Header.Get("Metadata-Flavor") == "Google"
	case "gs file":
		claims, _ := base64.RawURLEncoding.DecodeString(strings.Split(r.FormValue("assertion")+".", ".")[1])
		right = request == "POST /token" && strings.Contains(string(claims), `"iss":"`+identity+`"`) && strings.Contains(string(claims), googleScope)
	}
	if !right {
		http.Error(w, `{"error":"invalid_request"}`, http.StatusBadRequest)
		return
	}
	fmt.Fprintf(w, `{"access_token":%q,"expires_in":%s}`, token, seconds)
}

func (i *issuer) tryOpen(settings ...string) (bucket.Store, error) {
	h := loopback(i.t)
	h.getenv = func(name string) string { return i.env[name] }
	scheme, credentials, _ := strings.Cut(i.source, " ")
	first := []string{"sluice.remote.url=" + scheme + "://bucket", "sluice.remote.credentials=" + credentials}
	switch credentials {
	case "iam":
		h.metadata = i.url
	case "file":
		first = append(first, "sluice.remote.credentials.file="+i.file)
	}
	if scheme == "azblob" {
		first = append(first, "sluice.remote.account=acme")
	}
	return openOn(i.t, h, append(first, settings...)...)
}

func (i *issuer) open(settings ...string) bucket.Store {
	s, err := i.tryOpen(settings...)
	must(i.t, err)
	return s
}

// tokenUser is a store whose server accepts one token.
type tokenUser struct {
	*issuer
	store    bucket.Store
	accepted atomic.Value
}

func eachSource(t *testing.T, test func(*testing.T, *tokenUser)) {
	t.Parallel()
	for _, source := range []string{"azblob workload-identity", "azblob iam", "gs file", "gs iam"} {
		t.Run(source, func(t *testing.T) {
			t.Parallel()
			u := &tokenUser{issuer: newIssuer(t, source)}
			u.accepted.Store("HIDDEN-1")
			u.store = u.open("sluice.remote.endpoint=" + serve(t, func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("X-Ms-Request-Id", "1")
				if sent := r.Header.Get("Authorization"); sent != fmt.Sprint("Bearer ", u.accepted.Load()) {
					http.Error(w, "<Error><Code>Expired</Code><Message>"+sent+"</Message></Error>", http.StatusUnauthorized)
				} else {
					w.WriteHeader(map[bool]int{true: http.StatusNoContent, false: http.StatusAccepted}[source[0] == 'g'])
				}
			}))
			test(t, u)
		})
	}
}

// await repeats a request until its error has a text, which is <nil> for a success. No error may hold a credential.
func (u *tokenUser) await(want string) {
	u.t.Helper()
	for deadline := time.Now().Add(2 * time.Minute); ; time.Sleep(20 * time.Millisecond) {
		ctx, cancel := context.WithTimeout(u.t.Context(), 200*time.Millisecond)
		err := u.store.Delete(ctx, "k")
		cancel()
		text := fmt.Sprint(err)
		if strings.Contains(text, "HIDDEN") || strings.Contains(text, "eyJ") || errors.Is(err, bucket.ErrNotFound) || time.Now().After(deadline) {
			u.t.Fatalf("got %v, want %q", err, want)
		}
		if strings.Contains(text, want) {
			return
		}
	}
}

// TestTokenIsReplaced revokes a token that is valid for an hour, and rotates the file.
func TestTokenIsReplaced(t *testing.T) {
	eachSource(t, func(_ *testing.T, u *tokenUser) {
		u.await("<nil>")
		u.accepted.Store("HIDDEN-2")
		u.await("the server rejects the ")
		u.rotate("second")
		u.set(func() { u.token = "HIDDEN-2" })
		u.await("<nil>")
	})
}

func TestTokenExpiresDuringAnOutage(t *testing.T) {
	eachSource(t, func(_ *testing.T, u *tokenUser) {
		u.set(func() { u.seconds = 1 })
		u.await("<nil>")
		u.set(func() {
			u.fault = func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("Location", "http://elsewhere.invalid/")
				w.WriteHeader(http.StatusTemporaryRedirect)
				fmt.Fprintf(w, `{"error":"down","error_description":%q,"access_token":"HIDDEN-3"}`, r.PostForm.Encode())
			}
		})
		u.await("no keys from sluice.remote.credentials=" + strings.Fields(u.source)[1] + ": no token in a response with status 307")
		u.set(func() { u.fault, u.seconds = nil, 3600 })
		u.await("<nil>")
	})
}

func TestHungIssuerDelaysNoRequest(t *testing.T) {
	eachSource(t, func(t *testing.T, u *tokenUser) {
		hung, release := make(chan struct{}, 100), make(chan struct{})
		defer close(release)
		u.await("<nil>")
		u.set(func() { u.fault = func(http.ResponseWriter, *http.Request) { hung <- struct{}{}; <-release } })
		for u.accepted.Store("none"); len(hung) == 0; time.Sleep(20 * time.Millisecond) {
			u.await("the server rejects the ")
		}
		u.accepted.Store("HIDDEN-1")
		u.await("<nil>")
		u.store = u.open("sluice.remote.endpoint=http://127.0.0.1:1") // without a token, a request ends with its context
		u.await(context.DeadlineExceeded.Error())
	})
}

func TestRejectionsRefreshOnceASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fetches := 0
		cache := &keyCache{fetch: func(context.Context) (keys, error) {
			fetches++
			return keys{bearer: "token", expires: time.Now().Add(time.Hour)}, nil
		}}
		for range 1000 {
			must(t, cache.await(t.Context()))
			cache.rejected()
			time.Sleep(10 * time.Millisecond)
		}
		if fetches != 10 {
			t.Errorf("%d refreshes in 10 s", fetches)
		}
	})
}

func TestOpenRejectsAWrongSource(t *testing.T) {
	const local = "http://127.0.0.1:1"
	for _, c := range []struct{ source, endpoint, variable, value, file, want string }{
		{source: "gs iam", endpoint: "http://store.invalid", want: "must use https"},
		{source: "azblob workload-identity", endpoint: "http://store.invalid", want: "must use https"},
		{source: "azblob workload-identity", endpoint: local, variable: "AZURE_TENANT_ID", want: "needs AZURE_TENANT_ID"},
		{source: "azblob workload-identity", endpoint: local, variable: "AZURE_AUTHORITY_HOST", value: "http://login.invalid", want: "an https URL"},
		{source: "gs file", endpoint: local, file: "HIDDEN", want: "service_account"},
		{source: "gs file", endpoint: local, file: `{"type":"external_account","token_uri":"` + local + `"}`, want: "service_account"},
		{
			source: "gs file", endpoint: local, want: "https token_uri",
			file: `{"type":"service_account","client_email":"a","private_key":"HIDDEN","token_uri":"http://login.invalid"}`,
		},
	} {
		i := newIssuer(t, c.source)
		i.env[c.variable] = c.value
		must(t, os.WriteFile(i.file, []byte(c.file), 0o600))
		if _, err := i.tryOpen("sluice.remote.endpoint=" + c.endpoint); !strings.Contains(fmt.Sprint(err), c.want) || strings.Contains(err.Error(), "HIDDEN") {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

// TestMetadataServiceHasNoProxy sends no request. A process reads the proxy variables once, so it runs in a new one.
func TestMetadataServiceHasNoProxy(t *testing.T) {
	const proxy = "http://127.0.0.1:1"
	if os.Getenv("HTTP_PROXY") != proxy {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
		cmd.Env = []string{"HTTP_PROXY=" + proxy, "HTTPS_PROXY=" + proxy}
		if output, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("%v: %s", err, output)
		}
		return
	}
	for address, want := range map[string]bool{"http://metadata.invalid": false, "https://login.invalid": true} {
		r, err := http.NewRequest(http.MethodGet, address, nil)
		must(t, err)
		if via, err := loopback(t).tokenClient().Transport.(*http.Transport).Proxy(r); err != nil || (via != nil) != want {
			t.Errorf("%s goes through %v: %v", address, via, err)
		}
	}
}

func TestRoleOfAnEC2Instance(t *testing.T) {
	h := loopback(t)
	h.metadata = serve(t, func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/role") {
			fmt.Fprint(w, `{"Code":"Success","AccessKeyId":"id","SecretAccessKey":"s","Token":"session","Expiration":"2999-01-01T00:00:00Z"}`)
		} else {
			fmt.Fprint(w, "role")
		}
	})
	endpoint := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if !strings.Contains(r.Header.Get("Authorization"), "Credential=id/") || r.Header.Get("X-Amz-Security-Token") != "session" {
			t.Errorf("the request has the headers %v", r.Header)
		}
		w.WriteHeader(http.StatusNoContent)
	})
	s, err := openOn(t, h, "sluice.remote.url=s3://bucket", "sluice.remote.credentials=iam", "sluice.remote.endpoint="+endpoint)
	must(t, err)
	must(t, s.Delete(t.Context(), "k"))
}
