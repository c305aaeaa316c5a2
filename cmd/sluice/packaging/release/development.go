package main

import (
	"bytes"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// applets are the programs of BusyBox that get a name. Its nc lacks the -z of health checks, so netcat-openbsd has that name.
const applets = `[ awk base64 basename cat chgrp chmod chown clear cmp cp cut date dd df diff dirname dos2unix du echo egrep env expr
false fgrep find free getopt grep gunzip gzip head hostname id ip kill killall less ln ls md5sum mkdir mkfifo mktemp more mv netstat
nproc nslookup od paste pidof printf ps pwd readlink realpath rev rm rmdir sed seq setsid sha256sum sleep sort stat sync tail tar tee
telnet test timeout top touch tr true uname uniq vi watch wc wget which whoami xargs yes`

// workingDir is that of Confluent's image.
const workingDir = "home/appuser"

// editable maps each file in cmd/sluice/packaging/development to its places in the image. Start scripts overwrite these and
// replace them with sed -i, so each place has a copy that any user can change. The image's user owns it, for chmod +x.
var editable = map[string][]string{
	"run":    {"etc/confluent/docker/run", "etc/kafka/docker/run"},
	"launch": {"etc/confluent/docker/launch", "etc/kafka/docker/launch", "opt/bitnami/scripts/kafka/run.sh"},
	"step": {
		"etc/confluent/docker/bash-config", "etc/confluent/docker/configure", "etc/confluent/docker/ensure",
		"etc/kafka/docker/bash-config", "etc/kafka/docker/configure", "etc/kafka/docker/configureDefaults", "etc/kafka/docker/ensure",
		"opt/bitnami/scripts/kafka/setup.sh",
	},
	"entrypoint": {"opt/bitnami/scripts/kafka/entrypoint.sh"},
	"server.properties": {
		"etc/kafka/kafka.properties", "etc/kafka/server.properties", "opt/kafka/config/server.properties",
		"opt/bitnami/kafka/config/server.properties",
	},
	"kraft.properties": {"etc/kafka/kraft/server.properties", "opt/kafka/config/kraft/server.properties"},
}

// developmentImage adds a shell, small tools and the start scripts of Kafka's images to the production image.
func developmentImage(s source, b build) (image, error) {
	img, err := productionImage(s, b)
	if err != nil {
		return img, err
	}
	scripts, err := startScripts(s)
	if err != nil {
		return img, err
	}
	packages, err := fetchPackages(filepath.Join(s.temp, "apt-"+b.platform.arch), b.platform.arch, "bash", "busybox", "netcat-openbsd")
	if err != nil {
		return img, err
	}
	tools, err := packages.programs(b.platform.arch, "usr/bin/bash", "usr/bin/busybox", "usr/bin/nc.openbsd")
	if err != nil {
		return img, err
	}

	img.name = "sluice-dev"
	img.files = slices.Concat(img.files, scripts, tools, tree{
		{name: "usr/share/sluice/development"},
		{name: "etc/nsswitch.conf", data: []byte("hosts: files dns\n")},
		{name: "usr/local/bin", dir: true, mode: 0o755},
		{name: "usr/sbin", dir: true, mode: 0o755},
		{name: workingDir, dir: true, mode: 0o1777, owner: imageUser},
		symlink(workingDir+"/opt", "opt"), // The images of Apache and Bitnami work in /, so their users write ./opt/kafka/bin.
		symlink("sbin", "usr/sbin"),
		symlink("usr/bin/pgrep", "usr/share/sluice/pgrep"),
		symlink("usr/bin/sh", "usr/share/sluice/sh"), // It runs bash, as in Confluent's image, whose users write bash after sh -c.
		symlink("usr/bin/nc", "usr/bin/nc.openbsd"),
		symlink("usr/bin/netcat", "usr/bin/nc.openbsd"),
	})
	for name := range strings.FieldsSeq(applets) {
		img.files = append(img.files, symlink("usr/bin/"+name, "usr/bin/busybox"))
	}

	// Kafka's images have no health check. One would fail in a container that runs a job, or whose listeners all need a
	// login, and Testcontainers for Node.js would wait for its first run.
	img.config.Healthcheck = nil
	img.config.WorkingDir = "/" + workingDir
	img.config.Entrypoint = []string{"/usr/share/sluice/main"}
	img.config.Env[0] = "PATH=/usr/local/bin:/usr/sbin:/usr/bin:/opt/kafka/bin:/opt/bitnami/kafka/bin"
	img.config.Env = append(img.config.Env, "KAFKA_HOME=/opt/kafka", "BASH_ENV=/usr/share/sluice/signals")
	img.config.Labels["org.opencontainers.image.title"] = "Sluice for development"
	delete(img.config.Labels, "org.opencontainers.image.licenses") // The tools have their own.
	return img, nil
}

func startScripts(s source) (tree, error) {
	files := tree{
		symlink("__cacert_entrypoint.sh", "opt/bitnami/scripts/kafka/entrypoint.sh"),
		symlink("entrypoint.sh", "opt/bitnami/scripts/kafka/entrypoint.sh"),
		symlink("run.sh", "opt/bitnami/scripts/kafka/run.sh"),
		{name: "etc/kafka/secrets", dir: true, mode: 0o777},
	}

	for asset, places := range editable {
		text, err := os.ReadFile(s.asset("development/" + asset))
		if err != nil {
			return nil, err
		}
		for _, name := range places {
			data := bytes.ReplaceAll(text, []byte("/etc/confluent/docker"), []byte("/"+path.Dir(name)))
			f := file{name: name, data: data, mode: 0o777, owner: imageUser}
			if path.Ext(name) == ".properties" {
				f.mode = 0o666
			}
			files = append(files, f, file{name: path.Dir(name), dir: true, mode: 0o777})
		}
	}

	for _, name := range []string{"main", "pgrep", "sh", "signals", "kafka-server-start", "kafka-server-stop", "zookeeper-server-start"} {
		text, err := os.ReadFile(s.asset("development/" + name))
		if err != nil {
			return nil, err
		}
		script := file{name: "usr/share/sluice/" + name, data: text, mode: 0o755, owner: imageUser}
		files = append(files, script)
		if strings.Contains(name, "-server-") {
			files = append(files, commandLinks(name, script.name)...)
		}
	}
	return files, nil
}
