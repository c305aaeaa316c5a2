package console

import (
	"crypto/sha256"
	"fmt"
	"testing"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/controller/acl"
)

func TestSessionsExpire(t *testing.T) {
	var s sessions
	now := time.Unix(1e9, 0)
	for cookie, lifetime := range map[string]time.Duration{
		s.open(User{Principal: acl.NewPrincipal("password")}, now):                             sessionLifetime,
		s.open(User{Principal: acl.NewPrincipal("token"), Expires: now.Add(time.Minute)}, now): time.Minute,
		s.open(User{Principal: acl.NewPrincipal("token"), Expires: now.AddDate(1, 0, 0)}, now): sessionLifetime,
	} {
		_, before := s.find(cookie, now.Add(lifetime-1))
		if _, after := s.find(cookie, now.Add(lifetime)); !before || after {
			t.Errorf("lifetime %v: valid before its end: %v, at its end: %v", lifetime, before, after)
		}
	}
}

func TestSessionsAreBounded(t *testing.T) {
	var s sessions
	now := time.Unix(1e9, 0)
	other := s.open(User{Principal: acl.NewPrincipal("other")}, now)
	for range maxSessions {
		s.open(User{Principal: acl.NewPrincipal("script")}, now)
	}
	if _, ok := s.find(other, now); !ok || len(s.all) != maxUserSessions+1 {
		t.Errorf("%d sessions; the other user is logged in: %v", len(s.all), ok)
	}
	for i := range maxSessions {
		s.open(User{Principal: acl.NewPrincipal(digits(i))}, now)
	}
	if len(s.all) != maxSessions {
		t.Errorf("%d sessions", len(s.all))
	}
}

func TestLoginStaysOnTheSite(t *testing.T) {
	for _, next := range []string{"", "//other.test", `/\other.test`, "/\t/other.test", "https://other.test"} {
		if got := localPath(next); got != "/" {
			t.Errorf("%q leads to %q", next, got)
		}
	}
}

func TestFormats(t *testing.T) {
	for _, c := range [][2]string{
		{count(-123456), "-123,456"}, {count(1234567), "1,234,567"}, {size(999_960), "1 MB"}, {size(1540), "1.5 kB"},
		{duration(604800000), "7d"}, {duration(70_000), "1m10s"}, {shorten("aé", 2), "a…"},
		{visible("é\n\x00\xff\u202e"), "é\n" + `\u0000\xff\u202e`}, {address("/p", "a", "", "b", "?&"), "/p?b=%3F%26"},
	} {
		if c[0] != c[1] {
			t.Errorf("got %q, want %q", c[0], c[1])
		}
	}
}

func TestChartLeavesGaps(t *testing.T) {
	c := newChart("", 4, compact, series{"lag", []float32{0, 20, activity.Unknown, 30, 10}})
	if got := fmt.Sprint(c.Y, c.X, c.Lines[0].Values); got != "[40 20 0] [00:00:00 00:00:10 00:00:20 UTC]0|20|–|30|10" {
		t.Errorf("labels: %s", got)
	}
	if got := c.Lines[0].Curve.Stroke; got != "M 0.0 100.0 25.0 50.0h0M 75.0 25.0 100.0 75.0h0" {
		t.Errorf("path: %s", got)
	}
}

func TestVendoredScriptIsUnchanged(t *testing.T) {
	const want = "d6fdc75f204e6bdefa99b69bf1e6d4ac69b8a364f77929f45c13476b4000f717"
	script, err := files.ReadFile("assets/htmx-2.0.11.min.js")
	if got := fmt.Sprintf("%x", sha256.Sum256(script)); got != want {
		t.Errorf("SHA-256 is %s (%v)", got, err)
	}
}
