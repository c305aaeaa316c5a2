package node

import (
	"os"
	"path/filepath"
	"testing"
)

// A secret is a key that brokers of different releases compare, so it is never decoded as text.
func TestPeerSecretKeepsItsBytes(t *testing.T) {
	file := filepath.Join(t.TempDir(), "secret")
	for _, want := range []string{"\ufeff0123456789abcdef", "\xff\xfe0123456789\x00abcdef"} {
		if err := os.WriteFile(file, []byte(want+"\r\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := readSecret(file); err != nil || string(got) != want {
			t.Errorf("got %q, %v; want %q", got, err, want)
		}
	}
}
