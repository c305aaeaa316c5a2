package main

import (
	"bytes"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"golang.org/x/crypto/x509roots/fallback/bundle"
)

const (
	imageUser = 65532
	dataDir   = "/var/lib/sluice"

	certificatesNotice = `/etc/ssl/certs/ca-certificates.crt is derived from certdata.txt of Mozilla's NSS, whose source is at
https://hg.mozilla.org/projects/nss. It is subject to the Mozilla Public License 2.0: https://mozilla.org/MPL/2.0/.
`
)

// accounts are the users and groups of the images. Compose files for Kafka's images name the first two in "user:".
//
// An engine gives group 0 to a user without an account, as 1000 and 65534 were up to release 0.10. They keep that group,
// through which they may have access to mounted files.
var accounts = []struct {
	name             string
	id, primaryGroup int
}{{"root", 0, 0}, {"appuser", 1000, 0}, {"sluice", imageUser, imageUser}, {"nobody", 65534, 0}}

// volumeDirs are the places at which containers of Kafka's images have volumes. A new volume takes the owner and the mode of
// the image's directory, and these let any user write.
var volumeDirs = []string{
	dataDir[1:], "tmp", "var/lib/kafka", "var/lib/kafka/data", "bitnami", "bitnami/kafka", "bitnami/kafka/data", "kafka",
	"tmp/kraft-combined-logs", "tmp/kafka-logs", "opt/kafka", "opt/kafka/data", "opt/kafka/logs", "var/log/kafka",
}

// commandDirs have Kafka's commands in the images of Confluent, Apache and Bitnami.
var commandDirs = []string{"usr/bin", "opt/kafka/bin", "opt/bitnami/kafka/bin"}

// image is a container image of one layer. The Dockerfile uses the same files.
type image struct {
	name   string
	files  tree
	config v1.Config
}

func productionImage(s source, b build) (image, error) {
	commands, err := os.ReadFile(s.asset("kafka-commands.txt"))
	if err != nil {
		return image{}, err
	}

	files := slices.Concat(b.files.under("usr"), accountFiles(), certificateFiles(), tree{
		{name: configFile[1:], data: []byte("# Mount your settings over this file, or set KAFKA_* variables.\n")},
		{name: "usr/share/sluice/image.properties", data: []byte("sluice.http.listeners=:8080\n")},
		symlink("bin", "usr/bin"),
	})
	for _, dir := range volumeDirs {
		files = append(files, file{name: dir, dir: true, mode: 0o1777})
	}
	for _, name := range append(strings.Fields(string(commands)), "kafka-storage") {
		files = append(files, commandLinks(name, "usr/bin/sluice")...)
	}
	return image{name: "sluice", files: files, config: imageConfig(b)}, nil
}

// commandLinks gives a program all the paths of one of Kafka's commands.
func commandLinks(name, program string) (links tree) {
	for _, dir := range commandDirs {
		links = append(links, symlink(path.Join(dir, name), program), symlink(path.Join(dir, name+".sh"), program))
	}
	return links
}

func accountFiles() tree {
	var users, groups []byte
	for _, a := range accounts {
		users = fmt.Appendf(users, "%s:x:%d:%d::/tmp:/sbin/nologin\n", a.name, a.id, a.primaryGroup)
		groups = fmt.Appendf(groups, "%s:x:%d:%[1]s\n", a.name, a.id)
	}
	return tree{{name: "etc/passwd", data: users}, {name: "etc/group", data: groups}}
}

func certificateFiles() tree {
	var roots []byte
	for root := range bundle.Roots() {
		if root.Constraint == nil { // A PEM file cannot express partial trust.
			roots = append(roots, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate})...)
		}
	}
	return tree{
		{name: "etc/ssl/certs/ca-certificates.crt", data: roots},
		{name: "usr/share/doc/ca-certificates/NOTICE", data: []byte(certificatesNotice)},
	}
}

func imageConfig(b build) v1.Config {
	return v1.Config{
		User:       fmt.Sprintf("%[1]d:%[1]d", imageUser),
		Entrypoint: []string{"/usr/bin/sluice"},
		Cmd:        []string{"serve", configFile},
		// Unlike KAFKA_LOG_DIRS, XDG_DATA_HOME does not override log.dirs in a mounted configuration file.
		Env:          []string{"PATH=/usr/bin", "XDG_DATA_HOME=" + path.Dir(dataDir), "SLUICE_DEV_HOST=0.0.0.0"},
		ExposedPorts: map[string]struct{}{"9092/tcp": {}, "8080/tcp": {}},
		Volumes:      map[string]struct{}{dataDir: {}},
		StopSignal:   "SIGTERM",
		Healthcheck: &v1.HealthConfig{
			Test:     []string{"CMD", "/usr/bin/sluice", "healthcheck"},
			Interval: 10 * time.Second, Timeout: 5 * time.Second, StartPeriod: 5 * time.Minute,
		},
		Labels: map[string]string{
			"org.opencontainers.image.title":       "Sluice",
			"org.opencontainers.image.description": description,
			"org.opencontainers.image.licenses":    license,
			"org.opencontainers.image.version":     b.version,
			"org.opencontainers.image.revision":    b.commit,
		},
	}
}

func (img image) assemble(b build) (v1.Image, error) {
	data, err := img.files.tarGzip(b.time)
	if err != nil {
		return nil, err
	}
	open := func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(data)), nil }
	layer, err := tarball.LayerFromOpener(open, tarball.WithMediaType(types.OCILayer))
	if err != nil {
		return nil, err
	}
	created := v1.Time{Time: b.time}
	base := mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), types.OCIConfigJSON)
	base, err = mutate.ConfigFile(base, &v1.ConfigFile{
		OS: b.platform.os, Architecture: b.platform.arch, Created: created, RootFS: v1.RootFS{Type: "layers"}, Config: img.config,
	})
	if err != nil {
		return nil, err
	}
	return mutate.Append(base, mutate.Addendum{Layer: layer, History: v1.History{Created: created, CreatedBy: "make dist"}})
}

// archive writes an OCI image layout to dir and archives it, with the manifest.json that "docker load" reads.
func (img image) archive(b build, dir string) ([]byte, error) {
	assembled, err := img.assemble(b)
	if err != nil {
		return nil, err
	}
	tag := img.name + ":" + b.version
	index := mutate.AppendManifests(empty.Index, mutate.IndexAddendum{Add: assembled, Descriptor: v1.Descriptor{
		Platform: &v1.Platform{OS: b.platform.os, Architecture: b.platform.arch},
		Annotations: map[string]string{
			"org.opencontainers.image.ref.name": tag,
			// containerd stores this name as it stands, while the kubelet and Docker look up the complete one.
			"io.containerd.image.name": "docker.io/library/" + tag,
		},
	}})
	if _, err := layout.Write(dir, index); err != nil {
		return nil, err
	}
	manifest, err := assembled.Manifest()
	if err != nil {
		return nil, err
	}
	blob := func(d v1.Descriptor) string { return path.Join("blobs", d.Digest.Algorithm, d.Digest.Hex) }
	docker, err := json.Marshal(tarball.Manifest{
		{Config: blob(manifest.Config), RepoTags: []string{tag}, Layers: []string{blob(manifest.Layers[0])}},
	})
	if err != nil {
		return nil, err
	}
	contents, err := readTree(dir)
	if err != nil {
		return nil, err
	}
	return append(contents, file{name: "manifest.json", data: docker}).tar(b.time)
}
