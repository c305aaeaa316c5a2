package main

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
)

var errNoPackages = errors.New("cannot fetch its shell and tools with apt")

// aptConfig gives apt an empty machine of one architecture, in a directory of its own. The sources, keys and proxies remain
// those of this machine. Its hooks must not run, because they act on its own packages.
const aptConfig = `
Dir::State "%[1]s/state";
Dir::State::status "%[1]s/status";
Dir::Cache "%[1]s/cache";
Dir::Cache::pkgcache "pkgcache.bin";
Dir::Log "%[1]s";
Debug::NoLocking "true";
APT::Architecture "%[2]s";
#clear APT::Architectures;
APT::Architectures { "%[2]s"; };
#clear APT::Update;
#clear Acquire::IndexTargets::deb::DEP-11;
#clear Acquire::Languages;
Acquire::Languages "none";
APT::Get::AllowUnauthenticated "false";
`

// packageFiles holds the files of some Debian packages, by their names on a system with a merged /usr.
type packageFiles map[string]packageFile

type packageFile struct {
	file
	from *debianPackage
}

type debianPackage struct {
	name, version         string
	source, sourceVersion string
	control               []byte
}

// fetchPackages downloads packages and their dependencies to dir. It installs nothing, and needs no root.
//
// apt verifies each package's checksum against the archive's signed index. No version is pinned: Debian removes a package
// from the archive when a point release replaces it, so a pin would break the build and keep out security fixes.
func fetchPackages(dir, arch string, names ...string) (packageFiles, error) {
	config := filepath.Join(dir, "apt.conf")
	err := errors.Join(
		os.MkdirAll(filepath.Join(dir, "state/lists/partial"), 0o755),
		os.MkdirAll(filepath.Join(dir, "cache/archives/partial"), 0o755),
		os.WriteFile(filepath.Join(dir, "status"), nil, 0o644),
		os.WriteFile(config, fmt.Appendf(nil, aptConfig, dir, arch), 0o644),
	)
	if err != nil {
		return nil, err
	}

	// A source that has nothing to do with these packages may fail.
	_, updateErr := output(exec.Command("apt-get", "-c", config, "update"))
	download := append([]string{"-c", config, "install", "--download-only", "--no-install-recommends", "--yes", "base-files"}, names...)
	if _, err := output(exec.Command("apt-get", download...)); err != nil {
		return nil, fmt.Errorf("%w: %w", errNoPackages, errors.Join(updateErr, err))
	}

	debs, err := filepath.Glob(filepath.Join(dir, "cache/archives/*.deb"))
	if err != nil {
		return nil, err
	}
	files := packageFiles{}
	for _, deb := range debs {
		if err := files.add(deb); err != nil {
			return nil, fmt.Errorf("%s: %w", filepath.Base(deb), err)
		}
	}
	return files, nil
}

func (p packageFiles) add(deb string) error {
	from, err := describePackage(deb)
	if err != nil {
		return err
	}
	contents, err := output(exec.Command("dpkg-deb", "--fsys-tarfile", deb))
	if err != nil {
		return err
	}

	for r := tar.NewReader(bytes.NewReader(contents)); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		if h.Typeflag != tar.TypeReg && h.Typeflag != tar.TypeSymlink {
			continue
		}

		f := file{name: mergedName(h.Name), link: h.Linkname}
		if f.data, err = io.ReadAll(r); err != nil {
			return err
		}
		p[f.name] = packageFile{f, from}
	}
}

func describePackage(deb string) (*debianPackage, error) {
	names, err := output(exec.Command("dpkg-deb", "--show", "--showformat=${Package} ${Version} ${source:Package} ${source:Version}", deb))
	if err != nil {
		return nil, err
	}

	var p debianPackage
	if _, err := fmt.Sscan(string(names), &p.name, &p.version, &p.source, &p.sourceVersion); err != nil {
		return nil, err
	}
	p.control, err = output(exec.Command("dpkg-deb", "--field", deb))
	return &p, err
}

// mergedName returns a relative name, with /bin and /lib below /usr.
func mergedName(name string) string {
	name = path.Join("/", name)[1:]
	if top, _, nested := strings.Cut(name, "/"); nested && (top == "bin" || strings.HasPrefix(top, "lib")) {
		return "usr/" + name
	}
	return name
}

// open follows the links in a name.
func (p packageFiles) open(name string) (packageFile, error) {
	const maxLinks = 8
	at := name
	for range maxLinks {
		link := at
		for link != "." && p[link].link == "" {
			link = path.Dir(link)
		}
		if link == "." {
			break
		}

		target := p[link].link
		if !path.IsAbs(target) {
			target = path.Join(path.Dir(link), target)
		}
		at = mergedName(target + strings.TrimPrefix(at, link))
	}

	f, found := p[at]
	if !found || f.link != "" {
		return f, fmt.Errorf("the packages have no file %s", name)
	}
	return f, nil
}
