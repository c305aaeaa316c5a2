package main

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"
)

// patience limits each wait.
const patience = 90 * time.Second

var (
	checkout source

	// release builds the artifacts of the host platform once, and returns their directory.
	release = sync.OnceValues(func() (string, error) {
		if binary := os.Getenv("SLUICE_IMAGE_BIN"); binary != "" {
			dir := cmp.Or(os.Getenv("SLUICE_DIST"), checkout.temp)
			return dir, packageImages(binary, dir)
		}
		if dir := os.Getenv("SLUICE_DIST"); dir != "" {
			return dir, nil
		}
		return checkout.temp, run(options{source: checkout.root, out: checkout.temp, platforms: hostPlatform.String()})
	})
)

func TestMain(m *testing.M) {
	var err error
	if checkout.root, err = filepath.Abs("../../../.."); err == nil {
		checkout.temp, err = os.MkdirTemp("", "sluice-dist-")
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	defer os.RemoveAll(checkout.temp)
	m.Run()
}

// packageImages builds only the two images and the chart, around a binary that exists.
func packageImages(binary, dir string) error {
	data, err := os.ReadFile(binary)
	if err != nil {
		return err
	}

	a := artifacts{}
	b := build{platform: hostPlatform, version: "test", time: time.Now(), files: tree{{name: "bin/sluice", data: data, mode: 0o755}}}
	if err := a.addImages(checkout, b); err != nil {
		return err
	}
	if a["sluice-test.tgz"], err = chartArchive(checkout, build{version: "0.0.0-test", time: b.time}); err != nil {
		return err
	}
	return a.write(dir)
}

// artifact returns the path of the artifact with the given extension.
func artifact(t testing.TB, extension string) string {
	t.Helper()
	if extension == ".tgz" {
		return artifactLike(t, "*.tgz")
	}
	return artifactLike(t, "sluice_*_linux_"+hostPlatform.arch+extension)
}

func artifactLike(t testing.TB, pattern string) string {
	t.Helper()
	dir, err := release()
	check(t, err)
	names, _ := filepath.Glob(filepath.Join(dir, pattern))
	if len(names) != 1 {
		t.Fatalf("%s matches %v", pattern, names)
	}
	return names[0]
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func succeed(t testing.TB, cmd *exec.Cmd) string {
	t.Helper()
	out, err := output(cmd)
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return strings.TrimSpace(string(out))
}

func tool(t testing.TB, name string, args ...string) string {
	t.Helper()
	return succeed(t, exec.Command(name, args...))
}

func read(t testing.TB, name string) string {
	t.Helper()
	data, err := os.ReadFile(name)
	check(t, err)
	return string(data)
}

func write(t testing.TB, name, text string) {
	t.Helper()
	check(t, os.MkdirAll(filepath.Dir(name), 0o755))
	check(t, os.WriteFile(name, []byte(text), 0o644))
}

func contains(t testing.TB, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is missing from:\n%.3000s", part, text)
		}
	}
}

func eventually(t testing.TB, try func() error) {
	t.Helper()
	deadline := time.Now().Add(patience)
	for err := try(); err != nil; err = try() {
		if time.Now().After(deadline) {
			t.Fatal(err)
		}
		time.Sleep(200 * time.Millisecond)
	}
}

// TestReproducible builds again from a copy at another path, with other file times and permissions.
func TestReproducible(t *testing.T) {
	t.Parallel()
	first, second, copied := filepath.Dir(artifact(t, ".tgz")), t.TempDir(), t.TempDir()
	tool(t, "sh", "-ec", `cd "$0"; { printf '.git\0'; git ls-files -zco --exclude-standard; } |
		tar -c --null -T - | tar -xm --no-same-owner -C "$1"; chmod -R go-rwx "$1"`, checkout.root, copied)
	write(t, filepath.Join(second, checksumFile), "00  sluice_old.deb\n")
	write(t, filepath.Join(second, "sluice_old.deb"), "")
	check(t, run(options{source: copied, out: second, platforms: hostPlatform.String()}))
	tool(t, "env", "-C", second, "sha256sum", "--strict", "--check", checksumFile)
	contains(t, read(t, filepath.Join(first, checksumFile)), strings.Split(read(t, filepath.Join(second, checksumFile)), "\n")...)
	if entries, _ := os.ReadDir(second); len(entries) != 7 {
		t.Errorf("expected six artifacts and their checksums, got %v", entries)
	}
}

func TestInvalidOptions(t *testing.T) {
	dir := t.TempDir()
	for message, o := range map[string]options{
		`unsupported platform "windows/amd64"`: {platforms: "linux/amd64,windows/amd64", out: dir},
		"-dev needs -rootfs":                   {development: true, out: dir},
		"exactly one Linux platform":           {platforms: "darwin/arm64", rootfs: filepath.Join(dir, "rootfs.tar")},
	} {
		contains(t, fmt.Sprint(run(o)), message)
	}
	if entries, _ := os.ReadDir(dir); len(entries) > 0 {
		t.Errorf("created %v", entries)
	}
}

func TestUnlicensedModule(t *testing.T) {
	dir := t.TempDir()
	write(t, filepath.Join(dir, "LICENSE"), "This file is outside the module.")
	write(t, filepath.Join(dir, "module/pkg/license.go"), "package pkg")
	contains(t, fmt.Sprint(licenseSet{}.collect("m", dir+"/module", dir+"/module/pkg")), "cannot distribute m")
}

func TestManPageEscapes(t *testing.T) {
	lines := []string{`.so other`, `'quoted' -f '%v\n' ~/x ^a`, "café"}
	body, _ := manBody("sluice-x", "Summary\n\nExamples:\n  "+strings.Join(lines, "\n  "))
	groff := exec.Command("groff", "-man", "-Tutf8")
	groff.Stdin = bytes.NewBufferString(".TH X 1\n" + body)
	contains(t, succeed(t, groff), lines...)
}
