package main

import (
	"bytes"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"path"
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

// rootFS returns the image's file system. The Dockerfile uses it too.
func rootFS(b build) tree {
	var roots []byte
	for root := range bundle.Roots() {
		if root.Constraint == nil { // A PEM file cannot express partial trust.
			roots = append(roots, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate})...)
		}
	}
	return append(b.files.under("usr"),
		file{name: "etc/passwd", data: fmt.Appendf(nil, "sluice:x:%[1]d:%[1]d::/tmp:/sbin/nologin\n", imageUser)},
		file{name: "etc/group", data: fmt.Appendf(nil, "sluice:x:%d:\n", imageUser)},
		file{name: "etc/ssl/certs/ca-certificates.crt", data: roots},
		file{name: "usr/share/doc/ca-certificates/NOTICE", data: []byte(certificatesNotice)},
		file{name: configFile[1:], data: []byte("sluice.http.listeners=:8080\n")},
		file{name: dataDir[1:], dir: true, mode: 0o750, owner: imageUser},
		file{name: "tmp", dir: true, mode: 0o1777},
	)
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

func containerImage(b build) (v1.Image, error) {
	data, err := rootFS(b).tarGzip(b.time)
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
		OS: b.platform.os, Architecture: b.platform.arch, Created: created, RootFS: v1.RootFS{Type: "layers"}, Config: imageConfig(b),
	})
	if err != nil {
		return nil, err
	}
	return mutate.Append(base, mutate.Addendum{Layer: layer, History: v1.History{Created: created, CreatedBy: "make dist"}})
}

// imageArchive writes an OCI image layout to dir and archives it, with the manifest.json that "docker load" reads.
func imageArchive(b build, dir string) ([]byte, error) {
	image, err := containerImage(b)
	if err != nil {
		return nil, err
	}
	tag := "sluice:" + b.version
	index := mutate.AppendManifests(empty.Index, mutate.IndexAddendum{Add: image, Descriptor: v1.Descriptor{
		Platform:    &v1.Platform{OS: b.platform.os, Architecture: b.platform.arch},
		Annotations: map[string]string{"org.opencontainers.image.ref.name": tag},
	}})
	if _, err := layout.Write(dir, index); err != nil {
		return nil, err
	}
	manifest, err := image.Manifest()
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
