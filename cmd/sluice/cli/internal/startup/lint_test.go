package startup

import (
	"errors"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/controller/config"
)

func TestLintForTheService(t *testing.T) {
	root := t.TempDir()
	dir := root + filepath.Dir(serviceFile)
	text := fmt.Sprintf("sluice.peer.secret.file=%[1]s/private\nssl.keystore.location=broker.pem\nssl.truststore.location=%[1]s/public\n", dir)
	if err := errors.Join(
		os.MkdirAll(dir, 0o755), os.WriteFile(root+serviceFile, []byte(text), 0o644),
		os.WriteFile(dir+"/private", nil, 0o600), os.WriteFile(dir+"/public", nil, 0o600), os.Chmod(dir+"/public", 0o644),
	); err != nil {
		t.Fatal(err)
	}

	for _, c := range []struct {
		name, text string
		uid        int
		want       []string
	}{
		{name: "another user", text: text, uid: os.Getuid() + 1, want: []string{"sluice.peer.secret.file", "ssl.keystore.location"}},
		{name: "the owner", text: text, uid: os.Getuid(), want: []string{"ssl.keystore.location"}},
		{name: "another file", text: text + "num.partitions=2\n", uid: os.Getuid() + 1},
	} {
		layer, err := config.ReadLayer("server.properties", strings.NewReader(c.text))
		if err != nil {
			t.Fatal(err)
		}
		static, _, err := config.NewStatic(layer)
		if err != nil {
			t.Fatal(err)
		}

		in := Input{Root: root, Layers: []config.Layer{layer}, lookupUser: func(string) (*user.User, error) {
			return &user.User{Uid: fmt.Sprint(c.uid)}, nil
		}}
		var got []string
		for _, w := range in.serviceWarnings(static) {
			got = append(got, w.Key)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: warnings about %v, want %v", c.name, got, c.want)
		}
	}
}
