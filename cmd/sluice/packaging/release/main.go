// Command release builds Sluice's archives, Linux packages, container images and Helm chart. Run it with make dist.
//
// The output depends only on the source and the Go version, and for the development image on the packages that apt offers.
// Every timestamp is that of the commit.
package main

import (
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

const checksumFile = "SHA256SUMS"

type options struct {
	source, out, platforms, rootfs string
	development                    bool
}

func main() {
	var o options
	flag.StringVar(&o.source, "source", "../../../..", "root of the repository")
	flag.StringVar(&o.out, "out", "../../../../dist", "output directory")
	flag.StringVar(&o.platforms, "platforms", "", "OS/ARCH,... (default: all supported platforms)")
	flag.StringVar(&o.rootfs, "rootfs", "", "write only the image's file system, to this tar file")
	flag.BoolVar(&o.development, "dev", false, "with -rootfs, write that of the development image")
	flag.Parse()
	if err := run(o); err != nil {
		fmt.Fprintln(os.Stderr, "release:", err)
		os.Exit(1)
	}
}

func run(o options) error {
	platforms, err := parsePlatforms(o.platforms)
	if err != nil {
		return err
	}
	if o.development && o.rootfs == "" {
		return errors.New("-dev needs -rootfs")
	}
	temp, err := os.MkdirTemp("", "sluice-release-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(temp)
	s := source{root: o.source, temp: temp}
	if o.rootfs != "" {
		return writeRootFS(s, platforms, o)
	}
	built, err := buildAll(s, platforms)
	if err != nil {
		return err
	}
	return built.write(o.out)
}

func writeRootFS(s source, platforms []platform, o options) error {
	if len(platforms) != 1 || platforms[0].os != "linux" {
		return errors.New("-rootfs needs exactly one Linux platform in -platforms")
	}
	b, err := s.compile(platforms[0])
	if err != nil {
		return err
	}

	describe := productionImage
	if o.development {
		describe = developmentImage
	}
	img, err := describe(s, b)
	if err != nil {
		return err
	}
	data, err := img.files.tar(b.time)
	if err != nil {
		return err
	}
	return os.WriteFile(o.rootfs, data, 0o644)
}

// artifacts holds the output files by name.
type artifacts map[string][]byte

func buildAll(s source, platforms []platform) (artifacts, error) {
	native, err := s.compile(hostPlatform)
	if err != nil {
		return nil, err
	}
	if err := native.askVersion(); err != nil {
		return nil, err
	}
	shared, err := sharedFiles(s, native)
	if err != nil {
		return nil, err
	}
	out := artifacts{}
	if out["sluice-"+native.version+".tgz"], err = chartArchive(s, native); err != nil {
		return nil, fmt.Errorf("package the chart: %w", err)
	}
	for _, p := range platforms {
		b := native
		if p != hostPlatform {
			if b, err = s.compile(p); err != nil {
				return nil, err
			}
			b.version = native.version
		}
		if err := out.add(s, b, slices.Concat(b.files, shared)); err != nil {
			return nil, fmt.Errorf("package %s: %w", p, err)
		}
	}
	return out, nil
}

// add packages one platform. The names in prefix are relative to an installation prefix such as /usr.
func (a artifacts) add(s source, b build, prefix tree) (err error) {
	name := fmt.Sprintf("sluice_%s_%s_%s", b.version, b.platform.os, b.platform.arch)
	archived := prefix
	if b.platform.os == "linux" {
		service, err := archivedService(s)
		if err != nil {
			return err
		}
		archived = slices.Concat(prefix, service)
	}
	if a[name+".tar.gz"], err = archived.under(name).tarGzip(b.time); err != nil || b.platform.os != "linux" {
		return err
	}
	for format := range packagers {
		if a[name+"."+format], err = linuxPackage(s, b, prefix, format); err != nil {
			return fmt.Errorf("%s: %w", format, err)
		}
	}
	return a.addImages(s, b)
}

// addImages omits the development image, and says so, if this machine cannot fetch its tools.
func (a artifacts) addImages(s source, b build) error {
	for _, describe := range []func(source, build) (image, error){productionImage, developmentImage} {
		img, err := describe(s, b)
		if errors.Is(err, errNoPackages) {
			fmt.Fprintf(os.Stderr, "release: OMITTED the development image for %s: %v\n"+
				"Build it on Debian, or with: docker build -f cmd/sluice/packaging/Dockerfile -t sluice-dev --target dev .\n", b.platform, err)
			continue
		} else if err != nil {
			return err
		}

		name := fmt.Sprintf("%s_%s_linux_%s.oci", img.name, b.version, b.platform.arch)
		if a[name+".tar"], err = img.archive(b, filepath.Join(s.temp, name)); err != nil {
			return err
		}
	}
	return nil
}

// write stores the artifacts and their checksums. It first removes the files that dir's previous checksums list.
func (a artifacts) write(dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	previous, _ := os.ReadFile(filepath.Join(dir, checksumFile)) // A new directory has none.
	for name := range strings.FieldsSeq(string(previous)) {
		if strings.HasPrefix(name, "sluice") && name == filepath.Base(name) {
			os.Remove(filepath.Join(dir, name))
		}
	}
	var sums []byte
	for _, name := range slices.Sorted(maps.Keys(a)) {
		if err := os.WriteFile(filepath.Join(dir, name), a[name], 0o644); err != nil {
			return err
		}
		sums = fmt.Appendf(sums, "%x  %s\n", sha256.Sum256(a[name]), name)
		fmt.Fprintln(os.Stdout, name)
	}
	return os.WriteFile(filepath.Join(dir, checksumFile), sums, 0o644)
}
