package main

import (
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

const docDir = "share/doc/sluice"

var licenseName = regexp.MustCompile(`(?i)(^|-)(licen[cs]e|notice|copying|patents)(-[\w-]+)?(\.txt|\.md)?$`)

// licenseFormat makes go list print a package's directory, its module's name and directory, and its embedded files.
const licenseFormat = "{{.Dir}}\t{{with .Module}}{{.Path}}{{with .Version}}@{{.}}{{end}}\t{{.Dir}}{{else}}Go\t{{.Root}}{{end}}" +
	"{{range .EmbedFiles}}\t{{.}}{{end}}"

// licenseFiles returns Sluice's licence, and the licences and notices of all code and assets in the binary.
func licenseFiles(s source, p platform) (tree, error) {
	list, err := s.goCommand(p, "list", "-buildvcs=false", "-deps", "-f", licenseFormat, mainPackage)
	if err != nil {
		return nil, err
	}
	found := licenseSet{}
	for line := range strings.SplitSeq(strings.TrimSpace(string(list)), "\n") {
		fields := strings.Split(line, "\t")
		dirs := []string{fields[0]}
		for _, embedded := range fields[3:] {
			dirs = append(dirs, filepath.Join(fields[0], path.Dir(embedded)))
		}
		for _, dir := range slices.Compact(dirs) {
			if err := found.collect(fields[1], fields[2], dir); err != nil {
				return nil, err
			}
		}
	}
	const ownTitle = "github.com/sluicelog/sluice/LICENSE"
	own := found[ownTitle]
	delete(found, ownTitle)
	text := []byte("Sluice includes the following software.\n")
	for _, title := range slices.Sorted(maps.Keys(found)) {
		text = fmt.Appendf(text, "\n==== %s ====\n\n%s", title, found[title])
	}
	return tree{{name: "LICENSE", data: own}, {name: "THIRD_PARTY_LICENSES", data: text}}, nil
}

// licenseSet holds licence texts by module and file name.
type licenseSet map[string][]byte

// collect adds the licences in dir and in its parents up to the module's root. It fails if there is none.
func (l licenseSet) collect(module, root, dir string) error {
	relative, err := filepath.Rel(root, dir)
	if err != nil {
		return err
	}
	licensed := false
	for done := false; !done; relative, done = filepath.Dir(relative), relative == "." {
		entries, err := os.ReadDir(filepath.Join(root, relative))
		if err != nil {
			return err
		}
		for _, e := range entries {
			if e.IsDir() || !licenseName.MatchString(e.Name()) {
				continue
			}
			licensed = true
			if l[path.Join(module, relative, e.Name())], err = os.ReadFile(filepath.Join(root, relative, e.Name())); err != nil {
				return err
			}
		}
	}
	if !licensed {
		return fmt.Errorf("cannot distribute %s: no licence file in %s", module, root)
	}
	return nil
}
