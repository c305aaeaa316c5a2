package main

import (
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/goreleaser/nfpm/v2"
)

const debianCopyright = `Copyright %d The Sluice project

Sluice is licensed under the Apache License, Version 2.0. On Debian, its text
is in /usr/share/common-licenses/Apache-2.0.

The copyright notices and licences of the software that the binary includes
are in /usr/share/doc/sluice/THIRD_PARTY_LICENSES.
`

const debianChangelog = `sluice (%s) unstable; urgency=medium

  * See changelog.gz, and read its "Upgrading" sections before a restart.

 -- %s  %s
`

// debianFiles returns prefix with the names and the documents that Debian's policy requires.
func debianFiles(s source, info *nfpm.Info, prefix tree) (tree, error) {
	changelog, err := os.ReadFile(filepath.Join(s.root, "CHANGELOG.md"))
	if err != nil {
		return nil, err
	}
	overrides, err := os.ReadFile(s.asset("linux/lintian-overrides"))
	if err != nil {
		return nil, err
	}

	entry := fmt.Appendf(nil, debianChangelog, debianVersion(info), info.Maintainer, info.MTime.Format(time.RFC1123Z))
	adapted := tree{
		{name: docDir + "/changelog.gz", data: compressDocument(changelog)},
		{name: docDir + "/changelog.Debian.gz", data: compressDocument(entry)},
		{name: "share/lintian/overrides/sluice", data: overrides},
	}
	for _, f := range prefix {
		switch f.name {
		case zshCompletion:
			f.name = "share/zsh/vendor-completions/_sluice"
		case docDir + "/LICENSE":
			f = file{name: docDir + "/copyright", data: fmt.Appendf(nil, debianCopyright, info.MTime.Year())}
		}
		adapted = append(adapted, f)
	}
	return adapted, nil
}

// debianVersion returns the version that nfpm writes to the control file.
func debianVersion(info *nfpm.Info) string {
	version := info.Version
	if info.Prerelease != "" {
		version += "~" + info.Prerelease
	}
	return version + "-" + info.Release
}
