package console

import (
	"cmp"
	"fmt"
	"html"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

const basePath = "/tools/sluice"

// nginxConfig runs one process in the foreground, as its caller. It names a user, because the default may not exist. It logs
// only the requests outside the base path.
const nginxConfig = `daemon off; master_process off; user root; pid nginx.pid; error_log stderr;
events {}
http {
	access_log off;
	client_body_temp_path tmp; proxy_temp_path tmp; fastcgi_temp_path tmp; uwsgi_temp_path tmp; scgi_temp_path tmp;
	server {
		listen %s ssl;
		ssl_certificate %s;
		ssl_certificate_key %[2]s;
		location / { access_log outside.log; return 404; }
		location ` + basePath + `/ {
			proxy_pass %s;
			proxy_set_header Host $http_host;
		}
	}
}`

// startNginx serves an upstream URL under the base path until the test ends. No request may leave that path.
func startNginx(t *testing.T, address, keystore, upstream string) {
	binary, err := exec.LookPath(cmp.Or(os.Getenv("SLUICE_NGINX"), "nginx"))
	if err != nil {
		cluster.SkipUnlessRequired(t, "run make tools, or set SLUICE_NGINX: %v", err)
	}
	dir := t.TempDir()
	config := filepath.Join(dir, "nginx.conf")
	site.Must(t, os.WriteFile(config, fmt.Appendf(nil, nginxConfig, address, keystore, upstream), 0o600))
	nginx := exec.Command(binary, "-p", dir, "-c", config, "-e", "stderr")
	nginx.Stderr = t.Output()
	site.Must(t, nginx.Start())
	t.Cleanup(func() {
		nginx.Process.Kill()
		nginx.Wait()
		if outside, err := os.ReadFile(filepath.Join(dir, "outside.log")); err != nil || len(outside) > 0 {
			t.Errorf("requests outside the base path (%v):\n%s", err, outside)
		}
	})
	site.Eventually(t, func() error {
		conn, err := net.Dial("tcp", address)
		if err == nil {
			conn.Close()
		}
		return err
	})
}

func TestBasePathBehindNginx(t *testing.T) {
	t.Parallel()
	address, listener := cluster.FreeAddress(t), cluster.FreeAddress(t)
	s := newProvider(t)
	s.public = "https://" + strings.Replace(address, "127.0.0.1", consoleName, 1) + basePath
	s.start(object{"alice": member("ops")})
	startSecured(t, 1, s.settings("sluice.http.listeners="+listener, "sluice.http.base.path="+basePath+"/", "super.users=User:admin;Group:ops")...)
	direct := newVisitor(t, "http://"+listener)
	direct.logIn("admin", "secret")
	direct.get("/readyz").want(200)
	direct.get(basePath).want(200, "Busiest topics")

	for topic, upstream := range map[string]string{"kept": direct.base, "removed": direct.base + "/"} {
		t.Run("the path is "+topic, func(t *testing.T) {
			startNginx(t, address, s.certificate.File, upstream)
			b := s.in(t).browser()
			b.open("/topics")
			b.press("Log in with single sign-on")
			b.fill("user=alice")
			b.press("Continue")
			b.sees("User:alice")
			b.press("Create topic")
			b.fill("name="+topic, "retention.ms=36h")
			b.press("Create topic")
			b.sees("Created topic "+topic, "retention: 1d12h")
			b.click("#tail")
			b.sees("Live")
			direct.post(basePath+"/topics/"+topic+"/produce", "value=through-the-proxy").want(200)
			b.sees("Live: 1 new", "through-the-proxy")
			b.inspect("proxy-records")

			b.press("Topics")
			b.eval(`(e => { e.value = "absent"; e.dispatchEvent(new Event("input", {bubbles: true})) })(document.querySelector("[name=q]"))`)
			b.sees("No matches")
			b.open("/docs/start/console")
			eventually(t, func() string { return b.eval(`document.querySelector("article img").naturalWidth > 0`) }, "true")
			b.press("single sign-on")
			b.sees("Register the console at the provider")
			b.press("Log out")
			b.logIn("admin", "secret")
			b.sees("User:admin", "Busiest topics")

			api := s.in(t).visitor()
			api.header.Set("Authorization", "Basic YWRtaW46c2VjcmV0") // admin:secret
			api.get("/api/v1/topics").want(200, `"`+topic+`"`)
			if flash := api.postOnce("/topics/" + topic + "/produce"); !strings.Contains(flash, "Path="+basePath+"/;") {
				t.Errorf("the cookie is not limited to the base path: %s", flash)
			}
		})
	}
	direct.post(basePath+"/queues/create", "name=jobs").want(200)
	checkURLs(direct)
}

// postOnce returns the cookie that a dialog sets with its redirect.
func (s *visitor) postOnce(path string) string {
	s.client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return s.post(path, "value=v").want(http.StatusSeeOther).received.Get("Set-Cookie")
}

var urlAttributes = regexp.MustCompile(` (href|src|action|hx-get|data-url)="([^"#][^"]*)"`)

// checkURLs requires the base path in every local URL, on one page of each route and on all pages of the manual.
func checkURLs(s *visitor) {
	seen := map[string]bool{}
	for queue := []string{basePath + "/"}; len(queue) > 0; queue = queue[1:] {
		for _, m := range urlAttributes.FindAllStringSubmatch(s.get(queue[0]).body, -1) {
			path, local := strings.CutPrefix(m[2], basePath+"/")
			if !local && !strings.HasPrefix(m[2], "http") {
				s.t.Errorf("%s has the URL %s", queue[0], m[2])
			} else if route := routeOf("/" + path); local && m[1] == "href" && !seen[route] {
				seen[route], queue = true, append(queue, html.UnescapeString(m[2]))
			}
		}
	}
	if len(seen) < 90 {
		s.t.Errorf("visited %d pages", len(seen))
	}
}
