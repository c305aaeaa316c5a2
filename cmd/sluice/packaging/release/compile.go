package main

import (
	"debug/buildinfo"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"
)

const mainPackage = "./cmd/sluice"

type platform struct{ os, arch string }

func (p platform) String() string { return p.os + "/" + p.arch }

var (
	hostPlatform = platform{runtime.GOOS, runtime.GOARCH}
	supported    = []platform{{"linux", "amd64"}, {"linux", "arm64"}, {"darwin", "amd64"}, {"darwin", "arm64"}}
)

func parsePlatforms(list string) ([]platform, error) {
	if list == "" {
		return supported, nil
	}
	var platforms []platform
	for name := range strings.SplitSeq(list, ",") {
		i := slices.IndexFunc(supported, func(p platform) bool { return p.String() == name })
		if i < 0 {
			return nil, fmt.Errorf("unsupported platform %q: expected a comma-separated list from %v", name, supported)
		}
		if !slices.Contains(platforms, supported[i]) {
			platforms = append(platforms, supported[i])
		}
	}
	return platforms, nil
}

// source is a checkout, with a directory for intermediate files.
type source struct{ root, temp string }

// asset returns the path of a file in cmd/sluice/packaging.
func (s source) asset(name string) string { return filepath.Join(s.root, "cmd/sluice/packaging", name) }

// goCommand runs the go command for the baseline instruction set of a platform.
func (s source) goCommand(p platform, args ...string) ([]byte, error) {
	cmd := exec.Command("go", args...)
	cmd.Dir = s.root
	cmd.Env = append(cmd.Environ(), "GOOS="+p.os, "GOARCH="+p.arch, "CGO_ENABLED=0", "GOAMD64=v1", "GOARM64=v8.0", "GOWORK=off")
	return output(cmd)
}

// output returns a command's standard output. An error includes its standard error.
func output(cmd *exec.Cmd) ([]byte, error) {
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return out, fmt.Errorf("%s: %w\n%s", cmd, err, &stderr)
	}
	return out, nil
}

// build is the compiled broker for one platform.
type build struct {
	platform platform
	binary   string
	files    tree // the binary and its licences, relative to an installation prefix
	version  string
	commit   string
	time     time.Time
}

func (s source) compile(p platform) (build, error) {
	fmt.Fprintln(os.Stderr, "compiling for", p)
	b := build{platform: p, binary: filepath.Join(s.temp, p.String(), "sluice")}
	vcs := fmt.Sprintf("-buildvcs=%t", exec.Command("git", "-C", s.root, "status", "--porcelain").Run() == nil)
	if _, err := s.goCommand(p, "build", "-trimpath", vcs, "-ldflags=-s -w", "-o", b.binary, mainPackage); err != nil {
		return b, err
	}
	binary, err := os.ReadFile(b.binary)
	if err != nil {
		return b, err
	}
	licenses, err := licenseFiles(s, p)
	if err != nil {
		return b, err
	}
	b.files = append(licenses.under(docDir), file{name: "bin/sluice", data: binary, mode: 0o755})
	err = b.readCommit()
	return b, err
}

// askVersion runs a native binary, so that the packages agree with "sluice version".
func (b *build) askVersion() error {
	out, err := b.run("version", "-o", "name")
	// An image tag cannot contain "+dirty".
	b.version = strings.ReplaceAll(strings.TrimPrefix(strings.TrimSpace(string(out)), "v"), "+", "-")
	return err
}

// readCommit copies the commit and its time from the binary.
func (b *build) readCommit() error {
	info, err := buildinfo.ReadFile(b.binary)
	if err != nil {
		return err
	}
	b.time = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)
	for _, setting := range info.Settings {
		switch setting.Key {
		case "vcs.revision":
			b.commit = setting.Value
		case "vcs.time":
			b.time, err = time.Parse(time.RFC3339, setting.Value)
		}
	}
	return err
}
