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
	maintainer  = "The Sluice project <sluicelog@users.noreply.github.com>"

	longDescription = `Sluice is a log broker that speaks the wire protocol of Apache Kafka, so
Kafka's clients and tools connect unchanged. One static binary has the broker,
the controller, a command line client, a web console and the manual.

The package creates the user sluice and a systemd unit. It never starts or
restarts the broker.`
)

var packagers = map[string]nfpm.Packager{"deb": deb.Default, "rpm": rpm.DefaultRPM}

// archivedService returns the files with which the archive, unpacked in /usr/local, runs as a service.
//
// The unit names its binary by an absolute path, and is outside systemd's search path. Otherwise an archive and a
// package on the same machine could silently run each other's binary.
func archivedService(s source) (tree, error) {
	var service tree
	for _, name := range []string{"sluice.service", "server.properties", "needrestart.conf"} {
		data, err := os.ReadFile(s.asset("linux/" + name))
		if err != nil {
			return nil, err
		}

		data = bytes.ReplaceAll(data, []byte("/usr/bin/sluice"), []byte("/usr/local/bin/sluice"))
		service = append(service, file{name: name, data: data})
	}
	return service.under("share/sluice"), nil
}

// linuxPackage builds a deb or rpm package that installs prefix in /usr.
func linuxPackage(s source, b build, prefix tree, format string) ([]byte, error) {
	info := nfpm.WithDefaults(&nfpm.Info{
		Name: "sluice", Arch: b.platform.arch, Version: b.version, Release: "1", Section: "net", Priority: "optional",
		Maintainer: maintainer, Description: description + "\n" + longDescription, License: license,
		MTime: b.time, DisableGlobbing: true,
	})
	if format == "deb" {
		var err error
		if prefix, err = debianFiles(s, info, prefix); err != nil {
			return nil, err
		}
	}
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
	// Users edit this file. If a release changes it, even a comment, dpkg stops their upgrade with a prompt.
	add(files.TypeConfigNoReplace, s.asset("linux/server.properties"), configFile, "sluice", 0o640)
	add(files.TypeConfigNoReplace, s.asset("linux/needrestart.conf"), "/etc/needrestart/conf.d/sluice.conf", "root", 0o644)
	add(files.TypeFile, s.asset("linux/sluice.service"), "/usr/lib/systemd/system/sluice.service", "root", 0o644)
	for i, f := range prefix {
		staged := filepath.Join(s.temp, strconv.Itoa(i)) // nfpm reads only from disk.
		if err := os.WriteFile(staged, f.data, 0o600); err != nil {
			return nil, err
		}
		add(files.TypeFile, staged, "/usr/"+f.name, "root", fs.FileMode(f.permissions()))
	}
	var out bytes.Buffer
	err := packagers[format].Package(info, &out)
	return out.Bytes(), err
}
