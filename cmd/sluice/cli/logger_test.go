package cli

import (
	"io"
	"strings"
	"testing"
)

func TestJSONLogHasTheCauseOnce(t *testing.T) {
	var out strings.Builder
	(&env{stderr: &out}).logger(false).Warn("failed", "error", io.EOF, "node", 1)
	if want := `"msg":"failed","error":"EOF","node":1}`; !strings.Contains(out.String(), want) {
		t.Errorf("got %s, want %s", out.String(), want)
	}
}
