package admin

import (
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
)

const hostDenied = "host name %.80q is not allowed: add it to sluice.http.allowed.hosts on the broker"

func hostOf(r *http.Request) string {
	return strings.TrimSuffix(strings.ToLower((&url.URL{Host: r.Host}).Hostname()), ".")
}

// matchesHost reports whether one of the patterns, a name or *.domain, matches host.
func matchesHost(patterns []string, host string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		pattern = strings.TrimSuffix(strings.ToLower(pattern), ".")
		return pattern == host || strings.HasPrefix(pattern, "*.") && strings.HasSuffix(host, pattern[1:])
	})
}

// allowsHost prevents DNS rebinding, in which a web page points its own name at the broker to read the responses. An IP
// address cannot be rebound, and with TLS the browser rejects the broker's certificate.
func (a *Access) allowsHost(r *http.Request) bool {
	host := hostOf(r)
	if _, err := netip.ParseAddr(host); err == nil || host == "" || host == "localhost" {
		return true
	}
	return matchesHost(a.OwnHosts, host) || matchesHost(a.AllowedHosts, host) || slices.Contains(a.AllowedHosts, "*") ||
		r.TLS != nil && len(a.AllowedHosts) == 0
}

// allowsHostOfProgram is allowsHost for scrapers, probes and serializers. They use names that the broker cannot know, so
// without a list of allowed hosts the check applies only to browsers. A web page can change the value of Accept-Language
// and the User-Agent, but a browser adds Accept-Language if the page leaves it out.
func (a *Access) allowsHostOfProgram(r *http.Request) bool {
	_, browser := r.Header["Accept-Language"]
	browser = browser || strings.HasPrefix(r.UserAgent(), "Mozilla/") && !isHealthCheck(r.URL.Path) // Uptime monitors use that name.
	return !browser && len(a.AllowedHosts) == 0 || a.allowsHost(r)
}

func isHealthCheck(path string) bool { return path == "/livez" || path == "/readyz" }

// forMonitors guards health and metrics.
func (a *Access) forMonitors(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !a.allowsHostOfProgram(r) {
			say(w, http.StatusForbidden, fmt.Sprintf(hostDenied+"\n", hostOf(r)))
			return
		}
		next.ServeHTTP(w, r)
	})
}
