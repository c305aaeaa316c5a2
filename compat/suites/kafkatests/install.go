package main

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// cheapJVM are the flags that save the most CPU time. The tests mostly wait, so they need no optimized code.
var cheapJVM = []string{"-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData"}

// An installation is the jars and the compiled harness, for each version of Kafka. The name of each directory in the
// cache has a hash of its inputs, so checkouts can share the cache.
type installation struct {
	hash       string            // of the harness and its lists
	classPaths map[string]string // by version
	agents     map[string]string // Mockito's jar, by version
	catalog    []method          // in the order of classes.txt
}

func install(ctx context.Context) (*installation, error) {
	classes, err := parseClasses(classList)
	if err != nil {
		return nil, err
	}
	hash, err := hashHarness()
	if err != nil {
		return nil, err
	}

	byVersion := map[string][]string{}
	for _, c := range classes {
		byVersion[c.Version] = append(byVersion[c.Version], c.Class)
	}

	installed := &installation{hash: hash, classPaths: map[string]string{}, agents: map[string]string{}}
	methods := map[string][]string{}
	for version, names := range byVersion {
		list, err := installed.addVersion(ctx, version, names)
		if err != nil {
			return nil, fmt.Errorf("failed to install the tests of Kafka %s: %w", version, err)
		}
		for _, line := range contentLines(list) {
			name, test, _ := strings.Cut(line, "\t")
			methods[name] = append(methods[name], test)
		}
	}

	for _, c := range classes {
		for _, name := range methods[c.Class] {
			installed.catalog = append(installed.catalog, method{class: c, Method: name})
		}
	}
	return installed, nil
}

// addVersion installs one version, and returns what Catalog.java lists for its classes.
func (in *installation) addVersion(ctx context.Context, version string, classes []string) (string, error) {
	jars, err := cached("jars-"+version+"-"+shortHash(pom), func(dir string) error {
		return fetchJars(ctx, dir, version)
	})
	if err != nil {
		return "", err
	}

	// With a wildcard, the order of the jars would depend on the file system.
	files, err := filepath.Glob(filepath.Join(jars, "*.jar"))
	if err != nil {
		return "", err
	}
	libraries := strings.Join(files, ":")

	agent := slices.IndexFunc(files, func(file string) bool { return strings.HasPrefix(filepath.Base(file), "mockito-core-") })
	if agent < 0 {
		return "", fmt.Errorf("%s lacks Mockito", jars)
	}
	in.agents[version] = files[agent]

	harness, err := cached("harness-"+version+"-"+in.hash, func(dir string) error {
		return buildHarness(ctx, dir, libraries, classes)
	})
	if err != nil {
		return "", err
	}
	in.classPaths[version] = harness + ":" + libraries

	list, err := os.ReadFile(filepath.Join(harness, "catalog.tsv"))
	return string(list), err
}

func fetchJars(ctx context.Context, dir, version string) error {
	if err := os.WriteFile(filepath.Join(dir, "pom.xml"), []byte(pom), 0o644); err != nil {
		return err
	}
	return runTool(ctx, dir, "mvn", "-q", "-B", "-Dkafka.version="+version, "dependency:copy-dependencies",
		"-DoutputDirectory="+dir)
}

// buildHarness makes dir the first entry of a class path, with the harness, its resources and the patched classes.
func buildHarness(ctx context.Context, dir, libraries string, classes []string) error {
	files, err := fs.Sub(harnessFiles, "harness")
	if err != nil {
		return err
	}
	if err := os.CopyFS(dir, files); err != nil {
		return err
	}
	sources, err := fs.Glob(files, "*.java")
	if err != nil {
		return err
	}

	steps := [][]string{
		append([]string{"javac", "-proc:none", "-d", ".", "-cp", libraries}, sources...),
		{"java", "-cp", ".:" + libraries, "harness.Patches", "."},
		append([]string{"java", "-cp", ".:" + libraries, "harness.Catalog", "catalog.tsv"}, classes...),
	}
	for _, step := range steps {
		if err := runTool(ctx, dir, step[0], step[1:]...); err != nil {
			return err
		}
	}
	return nil
}

func runTool(ctx context.Context, dir, name string, args ...string) error {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir = dir
	flags := strings.Join(cheapJVM, " ") + " " + os.Getenv("JAVA_TOOL_OPTIONS")
	cmd.Env = append(os.Environ(), "JAVA_TOOL_OPTIONS="+flags)

	if output, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", name, err, output)
	}
	return nil
}

// cached returns a directory of the cache, which fill creates if it is missing. It appears only when it is complete.
func cached(name string, fill func(dir string) error) (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	parent := filepath.Join(cache, "sluice", "kafka-tests")
	dir := filepath.Join(parent, name)
	if exists(dir) {
		return dir, nil
	}

	fmt.Println("installing", dir)
	if err := os.MkdirAll(parent, 0o755); err != nil {
		return "", err
	}
	partial, err := os.MkdirTemp(parent, "partial-")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(partial)

	if err := fill(partial); err != nil {
		return "", err
	}
	// Another process may have finished first.
	if err := os.Rename(partial, dir); err != nil && !exists(dir) {
		return "", err
	}
	return dir, nil
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

func hashHarness() (string, error) {
	parts := []string{pom, classList}
	err := fs.WalkDir(harnessFiles, ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		text, err := harnessFiles.ReadFile(path)
		parts = append(parts, path, string(text))
		return err
	})
	return shortHash(parts...), err
}

func shortHash(parts ...string) string {
	hash := sha256.New()
	for _, part := range parts {
		fmt.Fprintf(hash, "%d %s", len(part), part)
	}
	return fmt.Sprintf("%x", hash.Sum(nil)[:6])
}
