package node

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path"
	"slices"
	"sync"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/log/vfs"
)

const (
	// addressFileName is in the data directory of a member of a cluster. Releases before 0.12 ignore it.
	addressFileName    = "addresses.json"
	addressFileVersion = 1
	maxAddressBytes    = 16 << 20
)

// addressFile keeps an addressBook. A broker also runs without the file, so no failure here stops it.
type addressFile struct {
	fsys  vfs.FS
	name  string
	log   *slog.Logger
	moved bool // at this start

	mu   sync.Mutex
	book addressBook

	// saving orders the writes, which must not delay a dial.
	saving sync.Mutex
	saved  []byte      // or given up
	image  *meta.Image // whose addresses are recorded
}

// open must precede the first dial.
func (f *addressFile) open(fsys vfs.FS, dir string, log *slog.Logger, peer string, seeds []string) {
	f.fsys = fsys
	f.name = path.Join(dir, addressFileName)
	f.log = log

	if err := f.read(); err != nil && !errors.Is(err, fs.ErrNotExist) {
		f.book = addressBook{}
		log.Warn("failed to read the addresses of the last start; this broker calls all registered addresses, and writes the file again",
			"file", f.name, "error", err)
	}
	f.book.Version = addressFileVersion

	previous := f.book.Peer
	f.moved = f.book.start(peer, seeds)
	if f.moved {
		log.Info("this broker's peer address and all its seeds have changed; it looks for its cluster only at the seeds; "+
			"if the other brokers still run at their old addresses, name one of those in the seeds and restart", "previous", previous)
	}
}

func (f *addressFile) read() (err error) {
	if f.saved, err = vfs.ReadFile(f.fsys, f.name, maxAddressBytes); err != nil {
		return err
	}
	if err := json.Unmarshal(f.saved, &f.book); err != nil {
		return err
	}
	if f.book.Version != addressFileVersion {
		return fmt.Errorf("unknown version %d", f.book.Version)
	}
	return nil
}

// joined takes the addresses of the cluster's beginning, which every start calls first.
func (f *addressFile) joined(m quorum.Membership) {
	if !f.moved {
		return
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	for _, founder := range slices.Concat(m.Founders, m.Contacts) {
		f.book.avoid(founder.Peer)
	}
}

func (f *addressFile) avoids(addr string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.book.avoids(addr)
}

// noteAddresses brings the book up to date with the metadata, and saves it once this start is registered.
func (c *cluster) noteAddresses() {
	f, ctl := &c.addresses, c.controller.Load()
	f.saving.Lock()
	defer f.saving.Unlock()

	img := ctl.Image()
	own := img.Node(ctl.NodeID())
	if own != nil && own.Incarnation != c.incarnation {
		own = nil
	}

	f.mu.Lock()
	avoided := len(f.book.Former)
	f.book.admit(img.Nodes(), own, c.tcp.DialledBy)
	if avoided != len(f.book.Former) {
		f.image = nil
	}
	f.mu.Unlock()

	if own != nil && img != f.image {
		f.book.DynamicTLS = c.hasDynamicTLS()
		c.encryptIfNoted()
		f.save(img, own.Peer)
	}
}

// encryptIfNoted asks for TLS between peers before the dynamic listeners open, which is after replication has begun.
func (c *cluster) encryptIfNoted() {
	if c.addresses.book.DynamicTLS {
		c.tcp.Encrypt()
	}
}

// save needs the lock saving, which excludes all other changes of the book.
func (f *addressFile) save(img *meta.Image, peer string) {
	f.book.Peer = peer
	f.book.record(img.Nodes())
	data, err := json.Marshal(f.book)
	if err == nil && !bytes.Equal(data, f.saved) {
		err = vfs.WriteFileAtomic(f.fsys, f.name, data)
	}
	if err != nil {
		f.log.Warn("failed to save the cluster's addresses; a copy of this data directory could call this cluster; the next start tries again",
			"file", f.name, "error", err)
	}

	f.saved = data
	f.image = img
}
