package input

import (
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
)

func TestTime(t *testing.T) {
	now := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	for text, want := range map[string]time.Duration{
		"1h": -time.Hour, "-1h": -time.Hour, " @1h ": -time.Hour, "+1h": time.Hour, "now": 0, "2d": -48 * time.Hour,
		"2026-03-01 11:30:00": -30 * time.Minute, "1772366400": 0,
	} {
		if got, err := Time("time", text, now); err != nil || got != now.Add(want).UnixMilli() {
			t.Errorf("%q: %v, %v; want %v from now", text, time.UnixMilli(got), err, want)
		}
	}
	for _, text := range []string{"", "30", "0", "yesterday", "1h:2h"} {
		_, err := Time("time", text, now)
		if ops.KindOf(err) != ops.Invalid || strings.Contains(err.Error(), "@") {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestNewName(t *testing.T) {
	for name, valid := range map[string]bool{
		"erin": true, "CN=Erin Doe,O=Shop": true, "größe": true, "": true,
		"erin ": false, " erin": false, "erin\u00a0": false, "\ufefferin": false, "erin\u200b": false, "erin\n": false, " ": false,
	} {
		if err := NewName("user", name); (err == nil) != valid {
			t.Errorf("%q: %v", name, err)
		}
	}
}

func TestRequireUnit(t *testing.T) {
	for text, valid := range map[string]bool{"30": false, "+30": false, "1.5": false, "0": true, "-1": true, "30s": true, "": true} {
		if err := RequireUnit("retention.ms", text, "7d"); (err == nil) != valid {
			t.Errorf("%q: %v", text, err)
		}
	}
}
