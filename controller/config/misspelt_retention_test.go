package config

import (
	"strings"
	"testing"
)

func TestMisspeltRetentions(t *testing.T) {
	for file, want := range map[string]string{
		"retention.ms=-1":        "log.retention.ms",
		"retention.days=365":     "log.retention.ms",
		"retention.hours=-1":     "log.retention.hours",
		"log.retention.days=365": "log.retention.ms",
		"log.retension.hours=-1": "log.retention.hours",
		"log.retention.byte=100": "log.retention.bytes",
		"cleanup.policy=compact": "log.cleanup.policy",

		"log.cleaner.policy=compact":                     "log.cleanup.policy",
		"min.compaction.lag.ms=1000":                     "log.cleaner.min.compaction.lag.ms",
		"delete.retention.ms=604800000":                  "log.cleaner.delete.retention.ms",
		"log.retention.days=365 log.retention.hours=168": "log.retention.ms",

		"retention.ms=-1 log.retention.ms=-1":        "",
		"log.retension.hours=-1 log.retention.ms=-1": "",
		"log.retention.check.intervals.ms=1000":      "",
		"log.local.retention.hours=1":                "",
		"offsets.retention.minute=1":                 "",

		"log.retention.hours=-1":  "",
		"cleanup.policy=delete":   "",
		"retention.bytes=-1":      "",
		"retention.ms=":           "",
		"delete.retention.ms=100": "",
		"num.partitons=3":         "",
		"my.plugin=1":             "",
	} {
		values := map[string]string{}
		for line := range strings.FieldsSeq(file) {
			name, value, _ := strings.Cut(line, "=")
			values[name] = value
		}
		s, _, err := NewStatic(Layer{Name: "file", Values: values})
		if err != nil {
			t.Fatal(err)
		}

		got := ""
		for _, key := range s.MisspeltRetentions() {
			got += key
		}
		if got != want {
			t.Errorf("%s stands for %q, want %q", file, got, want)
		}
	}
}
