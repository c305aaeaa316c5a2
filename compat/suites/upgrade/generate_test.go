//go:build upgrade

package upgrade

import (
	"archive/tar"
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/klauspost/compress/zstd"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

var save = flag.Bool("save", false, "write the archives that testdata lacks")

// maxArchiveBytes keeps the repository small.
const maxArchiveBytes = 256 << 10

// TestNewArchives has each release that this tree's commands support write new archives, and opens them.
func TestNewArchives(t *testing.T) {
	t.Parallel()
	for _, a := range archives(t) {
		if a.release < oldestPeer {
			continue
		}

		t.Run(a.name(), func(t *testing.T) {
			t.Parallel()
			var packed []byte
			if !t.Run("write", func(t *testing.T) { packed = a.write(t) }) {
				return
			}
			path := filepath.Join(t.TempDir(), "archive")
			site.Must(t, os.WriteFile(path, packed, 0o600))
			a.verify(t, path)
			if _, err := os.Stat(a.path()); *save && !t.Failed() && errors.Is(err, fs.ErrNotExist) {
				site.Must(t, os.WriteFile(a.path(), packed, 0o644))
			}
		})
	}
}

// write runs the release's binary, stores each kind of state and returns the archive.
func (a archive) write(t *testing.T) []byte {
	dir, binary := t.TempDir(), cluster.BinaryOfRelease(t, a.commit)
	site.Must(t, os.WriteFile(filepath.Join(dir, "level"), fmt.Append(nil, levelOf(t, binary)), 0o600))
	all := a.start(t, dir, binary)
	for _, d := range all {
		d.each("write", func(k kind) { k.write(d) })
	}
	for _, d := range all {
		writeLast(d)
		for _, b := range d.Brokers {
			if a.ending == "killed" {
				b.Kill()
			}
		}
		d.Stop()
	}
	return pack(t, dir)
}

// pack compresses a directory, without the brokers' output. It zeroes the ballast files, whose random bytes only reserve space.
func pack(t *testing.T, dir string) []byte {
	outputs, err := filepath.Glob(filepath.Join(dir, "*", "*", "broker.log"))
	site.Must(t, err)
	for _, name := range outputs {
		site.Must(t, os.Remove(name))
	}
	ballasts, err := filepath.Glob(filepath.Join(dir, "*", "*", "data", "ballast"))
	site.Must(t, err)
	for _, name := range ballasts {
		info, err := os.Stat(name)
		site.Must(t, err)
		site.Must(t, os.WriteFile(name, make([]byte, info.Size()), 0o600))
	}
	var packed bytes.Buffer
	stream, err := zstd.NewWriter(&packed, zstd.WithEncoderLevel(zstd.SpeedBetterCompression), zstd.WithWindowSize(64<<20))
	site.Must(t, err)
	entries := tar.NewWriter(stream)
	site.Must(t, errors.Join(entries.AddFS(os.DirFS(dir)), entries.Close(), stream.Close()))
	if packed.Len() > maxArchiveBytes {
		t.Fatalf("the archive has %d bytes, want at most %d", packed.Len(), maxArchiveBytes)
	}
	return packed.Bytes()
}
