package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestDeadLettersAreDecodedOnTerminal(t *testing.T) {
	f := start(t, "sluice.schema.registry.listeners=127.0.0.1:0")
	file := filepath.Join(t.TempDir(), "job.avsc")
	if err := os.WriteFile(file, []byte(`{"type":"record","name":"Job","fields":[{"name":"id","type":"int"}]}`), 0o600); err != nil {
		t.Fatal(err)
	}
	f.ok("", "schema", "register", "work-value", file)
	f.ok("", "queue", "create", "work")
	f.ok("000000000101\n", "produce", "dlq.work", "-f", `%v{hex}\n`,
		"-H", "__dlq.errors.topic=work", "-H", "__dlq.errors.partition=0", "-H", "__dlq.errors.offset=0")

	if shown := f.onTerminal("redrive", "work", "--list"); !strings.Contains(shown, `{"id":-1}`) {
		t.Errorf("the table on a terminal is not decoded:\n%s", shown)
	}
	for _, raw := range []string{f.ok("", "redrive", "work", "--list"), f.onTerminal("redrive", "work", "--list", "-o", "json")} {
		if !strings.Contains(raw, "work/0@0") || strings.Contains(raw, ":-1}") {
			t.Errorf("output that a script may read lacks the letter, or is decoded:\n%s", raw)
		}
	}
}
