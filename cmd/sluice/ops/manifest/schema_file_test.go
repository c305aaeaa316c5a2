package manifest

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestSavedSchemaFiles(t *testing.T) {
	dir := t.TempDir()
	for _, saved := range []string{"{\n}", "\ufeff{\r\n}", "\xff\xfe{\x00\r\x00\n\x00}\x00", "\xfe\xff\x00{\x00\r\x00}"} {
		if err := os.WriteFile(filepath.Join(dir, "order.json"), []byte(saved), 0o600); err != nil {
			t.Fatal(err)
		}

		f, err := Parse(filepath.Join(dir, "cluster.yaml"), strings.NewReader("schemas: [{subject: orders-value, file: order.json}]"))
		if err != nil || f.schemas[0].Text != "{\n}" {
			t.Errorf("%q: got %+v, %v", saved, f, err)
		}
	}
}
