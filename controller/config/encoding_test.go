package config

import (
	"strings"
	"testing"
)

func TestEncodingWarnings(t *testing.T) {
	for _, c := range []struct{ name, file, want string }{
		{"UTF-8", "broker.rack=a\nssl.key.password=geheimä\nssl.keystore.password=x\\\n  geheimö", "ssl.key.password ssl.keystore.password"},
		{"escaped", `ssl.key.password=geheim\u00e4`, ""},
		{"Latin-1", "ssl.key.password=geheim\xe4", ""},
		{"comment", "# Schlüssel\nssl.key.password=geheim", ""},
		{"replaced", "ssl.key.password=geheimä\nssl.key.password=geheim", ""},
		{"byte order mark", "\ufeffnode.id=1\nbroker.rack=a", ""},
		{"byte order mark before a comment", "\ufeff# comment\nnode.id=1", ""},
	} {
		layer, err := ReadLayer("file", strings.NewReader(c.file))
		if err != nil {
			t.Fatal(c.name, err)
		}
		var keys []string
		for _, w := range layer.EncodingWarnings() {
			keys = append(keys, w.Key)
			if !strings.Contains(w.Text, w.Key) || !strings.Contains(w.Text, "Latin-1") || strings.Contains(w.Text, "geheim") {
				t.Errorf("%s: %s", c.name, w.Text)
			}
		}
		if got := strings.Join(keys, " "); got != c.want {
			t.Errorf("%s: warned of %q, want %q", c.name, got, c.want)
		}
	}
}
