package quorum

import (
	"fmt"
	"path"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
)

// A member's identity is in meta.properties and in quorum.json, and a start writes either again from the other. Neither
// changes after the first start, so a cleaner of old files takes both, and later incarnation.json too.

// wasMember reports whether the directory has started as a member of a cluster. Every such start rewrites the file.
func (in *incarnation) wasMember() bool { return in.History.Directory != "" }

// ranWithPeers is Member for a directory that may have lost quorum.json. A running broker keeps writing its journal.
func ranWithPeers(fsys vfs.FS, dir string, in incarnation) bool {
	id, _ := MetadataPartition()
	return in.wasMember() || (&store.Options{FS: fsys, Dir: dir}).HasPeers(id)
}

// checkUnidentified keeps a member that has no meta.properties and no quorum.json from starting as a new broker. All
// members together would bootstrap an empty cluster.
func checkUnidentified(fsys vfs.FS, dir string) error {
	if form, err := readMembership(fsys, dir); form != nil || err != nil {
		return err
	}

	in, err := readIncarnation(fsys, dir)
	if err != nil || !ranWithPeers(fsys, dir, in) {
		return err
	}
	return fmt.Errorf("files were removed from this Sluice data directory, among them %s and %s: stop whatever deletes "+
		"files there, such as a cleaner of old files, and run `sluice recover %s`", propertiesFile, membershipFile, dir)
}

// noteRemoved rejects a member without an identity, and warns of a file that the start writes again.
func (f *Founding) noteRemoved(id *Identity, form *membershipForm, in incarnation) error {
	switch {
	case id == nil && form == nil:
		return checkUnidentified(f.o.FS, f.o.Dir)
	case !in.wasMember():
	case id == nil:
		warnOfRemoved(f.o.Logger, f.o.Dir, propertiesFile)
	case form == nil:
		warnOfRemoved(f.o.Logger, f.o.Dir, membershipFile)
	}
	return nil
}

// OpenUnidentified is OpenStopped for a data directory whose meta.properties was removed. Identify sets the Identity.
func OpenUnidentified(fsys vfs.FS, dir string) (*Stopped, error) {
	return openStopped(fsys, dir, Identity{})
}

// Identify takes the identity from quorum.json or from the image. replica is the replica id of the metadata log, or 0.
// The settings must name the node if no file does. A single node without metadata gets a new identity.
func (d *Stopped) Identify(img *meta.Image, replica uint64, settings func() (*config.Static, error)) error {
	form, err := readMembership(d.fs, d.dir)
	if err != nil {
		return err
	}
	if form != nil && form.ClusterID != "" {
		d.Identity = form.membership().Identity
		return nil
	}

	nodes := img.Nodes()
	for _, n := range nodes {
		isOnly := !d.Member && len(nodes) == 1
		if isOnly || n.Directory == d.file.History.Directory || replica != 0 && ReplicaID(n.Directory) == replica {
			d.Identity = Identity{ClusterID: img.ClusterID(), NodeID: n.ID, Directory: n.Directory}
			return nil
		}
	}

	// A directory that knows its own id, and is not in the image, must not take the id of an earlier directory.
	if d.Member && len(nodes) == 0 || d.file.wasMember() || replica != 0 && len(nodes) > 0 {
		return fmt.Errorf("%s belongs to a broker of a cluster, but %s and %s were removed, and its metadata does not name it: "+
			"restore one of the files; only if the running brokers have all its records, you may instead move the directory "+
			"away and start the broker empty", d.dir, propertiesFile, membershipFile)
	}
	return d.identifyBySettings(img, settings)
}

func (d *Stopped) identifyBySettings(img *meta.Image, settings func() (*config.Static, error)) error {
	static, err := settings()
	if err != nil {
		return err
	}

	const ask = "no file in %s says which node it belongs to: pass that broker's settings with --properties, or its id with --override node.id=ID"
	w := wantedBy(static)
	switch {
	case w.nodeID == nil && len(img.Nodes()) == 0:
		return fmt.Errorf(ask+"; the id is 1 if its settings have none", d.dir)
	case w.nodeID == nil:
		return fmt.Errorf(ask+"; for several brokers, run --survey on each directory with its own id", d.dir)
	case len(img.Nodes()) == 0:
		d.Identity, err = newIdentity(w, nil)
		return err
	}

	n := img.Node(*w.nodeID)
	if n == nil {
		return fmt.Errorf("%s specifies %d, but the metadata in %s has no such node", w.nodeFrom, *w.nodeID, d.dir)
	}
	d.Identity = Identity{ClusterID: img.ClusterID(), NodeID: n.ID, Directory: n.Directory}
	return nil
}

// WriteIdentity writes meta.properties.
func (d *Stopped) WriteIdentity() error {
	return vfs.WriteFileAtomic(d.fs, path.Join(d.dir, propertiesFile), d.Identity.bytes())
}
