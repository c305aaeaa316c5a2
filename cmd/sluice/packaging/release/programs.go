package main

import (
	"bytes"
	"debug/elf"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
	"strings"
)

const sourcesNotice = `This image has unchanged programs and libraries from the Debian packages below. Their copyright notices are in
/usr/share/doc/PACKAGE/copyright, and the licences that those cite are in /usr/share/common-licenses.

Some are under the GNU GPL or LGPL. If you distribute the image, you must also provide their source code. Fetch it with
"apt-get source SOURCE=VERSION" when you build the image, or later from Debian's snapshot archive.

PACKAGE VERSION SOURCE=VERSION
`

var libraryDirs = map[string]string{"amd64": "usr/lib/x86_64-linux-gnu", "arm64": "usr/lib/aarch64-linux-gnu"}

// programs returns programs with their loader, their shared libraries and the licences of all those.
func (p packageFiles) programs(arch string, names ...string) (tree, error) {
	files := tree{symlink("lib", "usr/lib")}
	used := map[string]*debianPackage{}
	for i := 0; i < len(names); i++ {
		f, err := p.open(names[i])
		if err != nil {
			return nil, err
		}
		loader, libraries, err := dependencies(f.data)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", names[i], err)
		}

		files = append(files, file{name: names[i], data: f.data, mode: 0o755})
		used[f.from.name] = f.from
		if loader != "" {
			top, _, _ := strings.Cut(loader[1:], "/")
			files = append(files, symlink(top, "usr/"+top), symlink(mergedName(loader), path.Join(libraryDirs[arch], path.Base(loader))))
			libraries = append(libraries, path.Base(loader))
		}
		for _, library := range libraries {
			if name := path.Join(libraryDirs[arch], library); !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}

	notices, err := p.notices(used)
	return append(files, notices...), err
}

// dependencies returns the absolute path of a program's loader, if it has one, and the names of its libraries.
func dependencies(program []byte) (loader string, libraries []string, err error) {
	f, err := elf.NewFile(bytes.NewReader(program))
	if err != nil {
		return "", nil, err
	}

	for _, segment := range f.Progs {
		if segment.Type == elf.PT_INTERP {
			name, err := io.ReadAll(segment.Open())
			if err != nil {
				return "", nil, err
			}
			loader = strings.TrimRight(string(name), "\x00")
		}
	}
	libraries, err = f.ImportedLibraries()
	return loader, libraries, err
}

// notices returns the licences of packages, the versions of their sources, and the records that image scanners read.
func (p packageFiles) notices(used map[string]*debianPackage) (files tree, err error) {
	sources := []byte(sourcesNotice)
	for _, name := range slices.Sorted(maps.Keys(used)) {
		from, notice := used[name], path.Join("usr/share/doc", name, "copyright")
		copyright, err := p.open(notice)
		if err != nil {
			return nil, fmt.Errorf("cannot distribute %s: %w", name, err)
		}

		files = append(files, file{name: notice, data: copyright.data}, file{name: "var/lib/dpkg/status.d/" + name, data: from.control})
		sources = fmt.Appendf(sources, "%s %s %s=%s\n", name, from.version, from.source, from.sourceVersion)
	}

	for name, f := range p {
		if path.Dir(name) == "usr/share/common-licenses" {
			files = append(files, f.file)
		}
	}
	return append(files, file{name: "usr/" + docDir + "/SOURCES", data: sources}), nil
}
