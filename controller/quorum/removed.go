package quorum

import (
	"fmt"
	"path"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/log/vfs"
)

// A member's identity is in meta.properties and in quorum.json, and a start writes either again from the other. Neither
// changes after the first start, so a cleaner of old files takes both. Only the metadata knows the identity then.

// wasMember reports whether the directory has started as a member of a cluster. Every such start rewrites the file.
func (in *incarnation) wasMember() bool { return in.History.Directory != "" }

// noteRemoved keeps a member without an identity from starting as a new broker. All members together would bootstrap an
// empty cluster.
func (f *Founding) noteRemoved(id *Identity, form *membershipForm, in incarnation) error {
	switch {
	case !in.wasMember():
	case id == nil && form == nil:
		return fmt.Errorf("files were removed from this Sluice data directory, among them %s and %s: stop whatever deletes "+
			"files there, such as a cleaner of old files, and run `sluice recover %s`", propertiesFile, membershipFile, f.o.Dir)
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

// Identify takes the identity from quorum.json or from the image. A single node without metadata gets a new one, with the
// ids that the settings ask for.
func (d *Stopped) Identify(img *meta.Image, settings func() (*config.Static, error)) error {
	form, err := readMembership(d.fs, d.dir)
	if err != nil {
		return err
	}
	if form != nil && form.ClusterID != "" {
		d.Identity = form.membership().Identity
		return nil
	}

	for _, n := range img.Nodes() {
		isOnly := !d.Member && len(img.Nodes()) == 1
		if isOnly || n.Directory == d.file.History.Directory {
			d.Identity = Identity{ClusterID: img.ClusterID(), NodeID: n.ID, Directory: n.Directory}
			return nil
		}
	}
	if d.Member || len(img.Nodes()) > 0 {
		return fmt.Errorf("%s and %s were removed from %s, and its metadata does not say which broker it belongs to: "+
			"restore one of the files, or move the directory away and start the broker empty", propertiesFile, membershipFile, d.dir)
	}

	static, err := settings()
	if err != nil {
		return err
	}
	d.Identity, err = newIdentity(wantedBy(static), nil)
	return err
}

// WriteIdentity writes meta.properties.
func (d *Stopped) WriteIdentity() error {
	return vfs.WriteFileAtomic(d.fs, path.Join(d.dir, propertiesFile), d.Identity.bytes())
}
