package security

import (
	"archive/zip"
	"bytes"
	"compress/gzip"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// unpack returns the files of an archive, decompressed also where they are compressed twice.
func unpack(t *testing.T, name string) map[string]string {
	t.Helper()
	archive, err := zip.OpenReader(name)
	noError(t, err)
	defer archive.Close()
	files := map[string]string{}
	for _, f := range archive.File {
		r, err := f.Open()
		noError(t, err)
		content, err := io.ReadAll(r)
		noError(t, err)
		if inner, err := gzip.NewReader(bytes.NewReader(content)); err == nil {
			content, err = io.ReadAll(inner)
			noError(t, err)
		}
		files[f.Name] = string(content)
	}
	return files
}

func TestClusterReportOnBinary(t *testing.T) {
	t.Parallel()
	s := startSecured(t, "sasl.oauthbearer.jwks.endpoint.url=https://user:canary@keys.invalid/jwks?token=canary", "our.own.token=canary",
		"delegation.token.secret.key=canary", "ssl.key.password=canary")
	admin, dir := s.as("admin"), t.TempDir()
	s.Await("", "topic create orders -p 1 --if-not-exists"+admin)
	s.Sluice("produce orders"+admin, "canary")

	denied := filepath.Join(dir, "denied.zip")
	s.Expect(5, "Alter", "cluster report "+denied+s.as("alice"))
	if _, err := os.Stat(denied); err == nil {
		t.Error("a user without ACLs got an archive")
	}

	whole := filepath.Join(dir, "whole.zip")
	s.Expect(0, "wrote", "cluster report "+whole+admin)
	files := unpack(t, whole)
	for _, node := range []string{"node-1/", "node-2/"} {
		for name, want := range map[string]string{
			"version.txt": "feature level", "settings.properties": "super.users=User:admin\n", "metrics.txt.gz": "go_goroutines",
			"goroutine.pprof": "runtime.gopark", "goroutineleak.pprof": "goroutineleak",
			"heap.pprof": "inuse_space", "cpu.pprof": "nanoseconds",
		} {
			if !strings.Contains(files[node+name], want) {
				t.Errorf("%s%s lacks %q", node, name, want)
			}
		}
	}
	if !strings.Contains(files["problems.json"], `"healthy": true`) || files["missing.txt"] != "" {
		t.Errorf("problems: %s\nmissing: %s", files["problems.json"], files["missing.txt"])
	}
	for name, content := range files {
		if strings.Contains(content, "canary") || strings.Contains(content, "admin-pass") {
			t.Errorf("%s holds a record or a secret", name)
		}
	}
	s.Expect(1, "exists", "cluster report "+whole+admin)

	s.controller.Kill()
	part := filepath.Join(dir, "part.zip")
	s.Expect(1, "(?s)node 2: .*incomplete", "cluster report "+part+admin)
	if files = unpack(t, part); files["node-1/heap.pprof"] == "" || !strings.Contains(files["missing.txt"], "node 2") {
		t.Errorf("without the controller, missing.txt has %q", files["missing.txt"])
	}
}
