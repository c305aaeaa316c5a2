package console

import (
	"fmt"
	"html"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/compat/sluicetest"
)

const markup = `</pre></textarea>"'><img src=x onerror=alert(1)><script>alert(2)</script><b hx-post=/logout hx-trigger=load>`

func TestMain(m *testing.M) { os.Exit(cluster.Main(m)) }

// eventually polls until the text contains all the wanted parts.
func eventually(t testing.TB, text func() string, want ...string) {
	t.Helper()
	site.Eventually(t, func() error {
		got := strings.Join(strings.Fields(text()), " ")
		if slices.ContainsFunc(want, func(s string) bool { return !strings.Contains(got, s) }) {
			return fmt.Errorf("want %q in: %.3000s", want, got)
		}
		return nil
	})
}

// visitor uses the console like a browser without JavaScript.
type visitor struct {
	t      testing.TB
	base   string
	client http.Client
	header http.Header
}

func newVisitor(t testing.TB, base string) *visitor {
	if base == "http://" { // the first element of a path would become the host
		t.Fatal("the broker has no HTTP address")
	}
	jar, err := cookiejar.New(nil)
	site.Must(t, err)
	client := http.Client{Jar: jar}
	if process.Simulated() {
		client.Transport = process.HTTPClient(nil).Transport
	}
	return &visitor{t, strings.TrimSuffix(base, "/"), client, http.Header{"Accept": {"text/html"}}}
}

type document struct {
	*visitor
	path, body string
	status     int
	received   http.Header
}

func (s *visitor) get(path string) document { return s.send(http.MethodGet, path, nil) }

// post sends fields that are given as name=value.
func (s *visitor) post(path string, fields ...string) document {
	return s.send(http.MethodPost, path, fields)
}

func (s *visitor) send(method, path string, fields []string) document {
	form := url.Values{}
	for _, f := range fields {
		name, value, _ := strings.Cut(f, "=")
		form.Set(name, value)
	}
	req, err := http.NewRequest(method, s.base+path, strings.NewReader(form.Encode()))
	site.Must(s.t, err)
	req.Header, req.Host = s.header.Clone(), s.header.Get("Host")
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	resp, err := s.client.Do(req)
	site.Must(s.t, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	site.Must(s.t, err)
	return document{s, resp.Request.URL.RequestURI(), string(body), resp.StatusCode, resp.Header}
}

func (s *visitor) await(path string, want ...string) (d document) {
	s.t.Helper()
	eventually(s.t, func() string { d = s.get(path); return d.text() }, want...)
	return d
}

var (
	tags         = regexp.MustCompile(`(<[^>]*>|\s)+`)
	links        = regexp.MustCompile(`<a [^>]*href="(/[^"]*)"[^>]*>([^<]*)`)
	hiddenFields = regexp.MustCompile(`type="hidden" name="([^"]*)" value="([^"]*)"`)
)

func (d document) text() string { return html.UnescapeString(tags.ReplaceAllString(d.body, " ")) }

func (d document) want(status int, parts ...string) document {
	d.t.Helper()
	if d.status != status || slices.ContainsFunc(parts, func(s string) bool { return !strings.Contains(d.text(), s) }) {
		d.t.Fatalf("%s: want %d with %q, got %d: %.3000s", d.path, status, parts, d.status, d.text())
	}
	return d
}

func (d document) lacks(part string) {
	d.t.Helper()
	if strings.Contains(d.body, part) {
		d.t.Fatalf("%s contains %q: %.3000s", d.path, part, d.text())
	}
}

// link returns the target of the first link with the text, or "".
func (d document) link(text string) string {
	for _, m := range links.FindAllStringSubmatch(d.body, -1) {
		if html.UnescapeString(m[2]) == text {
			return html.UnescapeString(m[1])
		}
	}
	return ""
}

func (d document) follow(text string) document {
	d.t.Helper()
	if d.link(text) == "" {
		d.t.Fatalf("%s has no link %q: %.3000s", d.path, text, d.text())
	}
	return d.get(d.link(text))
}

// submit posts the page's form with its hidden fields.
func (d document) submit(fields ...string) document {
	for _, m := range hiddenFields.FindAllStringSubmatch(d.body, -1) {
		fields = append(fields, m[1]+"="+html.UnescapeString(m[2]))
	}
	return d.post(d.path, fields...)
}

// settles waits for a change to appear on the page, which may be built by a broker that has not applied it yet.
func (d document) settles(want ...string) document {
	d.t.Helper()
	return d.want(200).await(d.path, want...)
}

func (s *visitor) logIn(user, password string) {
	s.t.Helper()
	eventually(s.t, func() string { return s.post("/login", "user="+user, "password="+password).text() }, "User:"+user, "Busiest topics")
}

// startSingle returns a single-node broker with the schema registry, and its console.
func startSingle(t *testing.T, settings ...string) (*site.Site, *visitor) {
	address := cluster.FreeAddress(t)
	return site.StartWithRegistry(t, 1, append(settings, "sluice.http.listeners="+address)...), newVisitor(t, "http://"+address)
}

// startThree is threeBrokers for a test in a bubble, where the sockets of sluicetest are not available.
func startThree(t *testing.T, partitions int) (*site.Site, *visitor) {
	c := site.StartWithRegistry(t, 3, "default.replication.factor=3")
	s := newVisitor(t, "http://"+c.Brokers[1].HTTP())
	s.post("/topics-new", "name=t", fmt.Sprint("partitions=", partitions)).want(200)
	return c, s
}

// threeBrokers returns a cluster with the topic t, which all brokers know, and the console of one of them.
func threeBrokers(t *testing.T, partitions int) (*sluicetest.Cluster, *visitor) {
	c := sluicetest.New(t, sluicetest.Nodes(3))
	s := newVisitor(t, c.URL(2))
	s.post("/topics-new", "name=t", fmt.Sprint("partitions=", partitions)).want(200)
	return c, s
}
