package console

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/testcert"
)

const (
	oidc         = "sluice.console.oidc."
	clientSecret = "s3cret+of/the:console"
	// consoleName is another site than the provider's, so that the browser applies SameSite.
	consoleName = "console.test"
)

type object = map[string]any

// signOn is npm's oidc-provider, and a TLS proxy that is the console's public address.
type signOn struct {
	t              *testing.T
	ca             *testcert.CA
	certificate    *testcert.Identity
	issuer, public string
	process        *os.Process
	logFile        string

	brokers atomic.Pointer[[]*cluster.Broker]
	// turn selects the broker. It advances after each start of a login, so another broker gets the callback.
	turn atomic.Int64
}

// newProvider returns a signOn that has no public address and is not started.
func newProvider(t *testing.T) *signOn {
	s := &signOn{t: t, ca: testcert.NewCA(t), issuer: "https://" + cluster.FreeAddress(t), logFile: filepath.Join(t.TempDir(), "provider.log")}
	s.certificate = s.ca.Issue(t, "test")
	return s
}

// in returns the addresses and certificates for a subtest.
func (s *signOn) in(t *testing.T) *signOn {
	return &signOn{t: t, ca: s.ca, certificate: s.certificate, issuer: s.issuer, public: s.public}
}

func newSignOn(t *testing.T, accounts object) *signOn {
	s := newProvider(t)
	proxy := httptest.NewUnstartedServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		brokers := *s.brokers.Load()
		r.SetURL(&url.URL{Scheme: "http", Host: brokers[int(s.turn.Load())%len(brokers)].HTTP()})
		r.Out.Host = r.In.Host
		if r.In.URL.Path == "/login/start" {
			s.turn.Add(1)
		}
	}})
	proxy.TLS = &tls.Config{Certificates: []tls.Certificate{s.certificate.TLS}}
	proxy.StartTLS()
	t.Cleanup(proxy.Close)
	s.public = strings.Replace(proxy.URL, "127.0.0.1", consoleName, 1)
	s.start(accounts)
	return s
}

// start runs the provider until the test ends.
func (s *signOn) start(accounts object) {
	t := s.t
	modules := site.NPM(t, filepath.Join("testdata", "provider"))
	callback := []string{s.public + "/login/callback"}
	options, err := json.Marshal(object{"issuer": s.issuer, "keystore": s.certificate.File, "accounts": accounts, "clients": []object{
		{"client_id": "console", "client_secret": clientSecret, "redirect_uris": callback},
		{"client_id": "public", "token_endpoint_auth_method": "none", "redirect_uris": callback},
	}})
	site.Must(t, err)
	script, err := os.ReadFile(filepath.Join("testdata", "provider", "provider.mjs"))
	site.Must(t, err)
	output, err := os.Create(s.logFile)
	site.Must(t, err)
	defer output.Close()
	node := exec.Command("node", "--input-type=module", "--eval", string(script), string(options))
	node.Dir, node.Stdout, node.Stderr = modules, output, output
	_, err = node.StdinPipe()
	site.Must(t, err)
	site.Must(t, node.Start())
	s.process = node.Process
	t.Cleanup(func() {
		node.Process.Kill()
		node.Wait()
	})
	eventually(t, s.log, "listening")
}

func (s *signOn) log() string {
	text, err := os.ReadFile(s.logFile)
	site.Must(s.t, err)
	return string(text)
}

// hang stops the provider's process, whose port still accepts connections.
func (s *signOn) hang()   { site.Must(s.t, s.process.Signal(syscall.SIGSTOP)) }
func (s *signOn) resume() { site.Must(s.t, s.process.Signal(syscall.SIGCONT)) }

// settings returns those of a broker that uses the provider, followed by more.
func (s *signOn) settings(more ...string) []string {
	return append([]string{
		oidc + "issuer=" + s.issuer, oidc + "ca.file=" + s.ca.File, oidc + "client.id=console", oidc + "client.secret=" + clientSecret,
		oidc + "redirect.url=" + s.public + "/login/callback", oidc + "groups.claim=groups", "connection.failed.authentication.delay.ms=0",
	}, more...)
}

func (s *signOn) browser() *browser {
	key := sha256.Sum256(s.certificate.TLS.Leaf.RawSubjectPublicKeyInfo)
	return newBrowser(s.t, s.public, chromedp.Flag("ignore-certificate-errors-spki-list", base64.StdEncoding.EncodeToString(key[:])),
		chromedp.Flag("host-resolver-rules", "MAP "+consoleName+" 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"))
}

// visitor returns a visitor of the public address. It stops at each redirect to the provider's login or to the callback.
func (s *signOn) visitor() *visitor {
	v := newVisitor(s.t, s.public)
	config := s.ca.Client()
	config.ServerName = "localhost"
	v.client.Transport = &http.Transport{
		TLSClientConfig: config, DisableKeepAlives: true,
		DialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, strings.Replace(addr, consoleName, "127.0.0.1", 1))
		},
	}
	v.client.CheckRedirect = func(next *http.Request, _ []*http.Request) error {
		if next.URL.Path == "/auth" || next.URL.Path == "/login/callback" {
			return http.ErrUseLastResponse
		}
		return nil
	}
	return v
}

// callback logs in at the provider, and returns the callback's path. Pairs replace parameters of the request to the provider.
func (s *signOn) callback(v *visitor, user string, pairs ...string) string {
	s.t.Helper()
	atProvider := *v
	atProvider.base = s.issuer
	d := atProvider.get(edited(s.t, v.get("/login/start?next=/topics").want(303).received.Get("Location"), pairs...))
	if d.status == http.StatusOK { // The provider has no session yet.
		d = d.submit("user=" + user)
	}
	return edited(s.t, d.want(303).received.Get("Location"))
}

func (s *signOn) logIn(user string) document {
	s.t.Helper()
	v := s.visitor()
	return v.get(s.callback(v, user))
}

// edited returns the path and query of a URL, with some parameters replaced.
func edited(t *testing.T, target string, pairs ...string) string {
	u, err := url.Parse(target)
	site.Must(t, err)
	query := u.Query()
	for i := 0; i < len(pairs); i += 2 {
		query.Set(pairs[i], pairs[i+1])
	}
	return u.Path + "?" + query.Encode()
}

// audited waits for a failed login with a reason in the log of the broker whose turn it is.
func (s *signOn) audited(reason string) {
	s.t.Helper()
	brokers := *s.brokers.Load()
	event := regexp.MustCompile(`authentication_failure.*OIDC.*` + regexp.QuoteMeta(reason))
	site.Eventually(s.t, func() error {
		if output := brokers[int(s.turn.Load())%len(brokers)].Output(); !event.MatchString(output) {
			return fmt.Errorf("no audit event with %q in: %s", reason, output[max(len(output)-3000, 0):])
		}
		return nil
	})
}

// keptSecrets searches the logs of the brokers for the secret and for all that the provider has issued.
func (s *signOn) keptSecrets() {
	s.t.Helper()
	secrets := []string{clientSecret, url.QueryEscape(clientSecret)}
	for _, issued := range regexp.MustCompile(`issued (\S+)`).FindAllStringSubmatch(s.log(), -1) {
		secrets = append(secrets, issued[1])
	}
	if len(secrets) < 5 {
		s.t.Fatalf("the provider has issued no code and tokens: %s", s.log())
	}
	for _, b := range *s.brokers.Load() {
		for _, secret := range secrets {
			if strings.Contains(b.Output(), secret) {
				s.t.Errorf("a broker has logged %q", secret)
			}
		}
	}
}
