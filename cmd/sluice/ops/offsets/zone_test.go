package offsets

import (
	"strings"
	"testing"
)

func TestWithoutZone(t *testing.T) {
	for text, want := range map[string]string{
		"@2026-01-01":                      "01T00:00:00",
		"2026-01-01T12:00":                 "01T12:00:00",
		"@2026-01-01T12:00:30m":            "01T12:00:00",
		"@2026-01-01T12:00:end":            "01T12:00:00",
		"@2026-01-01:@2026-01-02":          "01T00:00:00 02T00:00:00",
		"@2026-01-01T12:00:00Z:2026-01-02": "02T00:00:00",
		"@2026-01-01T12:00:00Z":            "",
		"@2026-01-01T12:00:00+08:00":       "",
		"@2026-01-01 12:00:30":             "01T12:00:30",
		"@2026-01-01T12:00Z:1h":            "",
		"@2026-01-01T12:00:00-0100":        "",
		"@-1h:end":                         "",
		"@1767225600000":                   "",
		"100:200":                          "",
		"":                                 "",
	} {
		var got []string
		for _, at := range WithoutZone(text) {
			got = append(got, at.Format("02T15:04:05"))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}
