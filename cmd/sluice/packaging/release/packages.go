package main

import (
	"bytes"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strconv"

	"github.com/goreleaser/nfpm/v2"
	"github.com/goreleaser/nfpm/v2/deb"
	"github.com/goreleaser/nfpm/v2/files"
	"github.com/goreleaser/nfpm/v2/rpm"
)

const (
	description = "Kafka-compatible log broker"
	license     = "Apache-2.0"
	configFile  = "/etc/sluice/server.properties"
)

var packagers = map[string]nfpm.Packager{"deb": deb.Default, "rpm": rpm.DefaultRPM}

// debianNames holds the files that Debian expects under another name.
var debianNames = map[string]string{
	zshCompletion:       "share/zsh/vendor-completions/_sluice",
	docDir + "/LICENSE": docDir + "/copyright",
}

// linuxPackage builds a deb or rpm package that installs prefix in /usr.
func linuxPackage(s source, b build, prefix tree, format string) ([]byte, error) {
	info := nfpm.WithDefaults(&nfpm.Info{
		Name: "sluice", Arch: b.platform.arch, Version: b.version, Release: "1", Section: "net", Priority: "optional",
		Maintainer: "The Sluice project", Description: description, License: license, MTime: b.time, DisableGlobbing: true,
	})
	info.Scripts = nfpm.Scripts{
		PreInstall: s.asset("linux/preinstall.sh"), PostInstall: s.asset("linux/reload-units.sh"),
		PreRemove: s.asset("linux/preremove.sh"), PostRemove: s.asset("linux/reload-units.sh"),
	}
	info.Recommends = []string{"ca-certificates"}
	info.Deb.Predepends = []string{"passwd"}
	info.RPM.BuildHost = "localhost"
	if format == "rpm" {
		info.Depends = []string{"/usr/sbin/useradd"}
	}
	add := func(kind, from, to, group string, mode fs.FileMode) {
		info.Contents = append(info.Contents, &files.Content{Type: kind, Source: from, Destination: to,
			FileInfo: &files.ContentFileInfo{Owner: "root", Group: group, Mode: mode, MTime: b.time}})
	}
	add(files.TypeDir, "", path.Dir(configFile), "sluice", 0o750)
	add(files.TypeDir, "", "/usr/"+docDir, "root", 0o755)
	add(files.TypeDir, "", "/usr/share/sluice", "root", 0o755)
	add(files.TypeConfigNoReplace, s.asset("linux/server.properties"), configFile, "sluice", 0o640)
	add(files.TypeFile, s.asset("linux/sluice.service"), "/usr/lib/systemd/system/sluice.service", "root", 0o644)
	for i, f := range prefix {
		staged := filepath.Join(s.temp, strconv.Itoa(i)) // nfpm reads only from disk.
		if err := os.WriteFile(staged, f.data, 0o600); err != nil {
			return nil, err
		}
		if name, ok := debianNames[f.name]; ok && format == "deb" {
			f.name = name
		}
		add(files.TypeFile, staged, "/usr/"+f.name, "root", fs.FileMode(f.permissions()))
	}
	var out bytes.Buffer
	err := packagers[format].Package(info, &out)
	return out.Bytes(), err
}
