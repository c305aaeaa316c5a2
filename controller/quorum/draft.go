package quorum

import (
	"errors"
	"fmt"
	"io/fs"
	"path"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
)

// Draft collects changes to the metadata of a stopped single-node broker in memory and commits them atomically.
type Draft struct {
	// Image is the metadata with the changes so far.
	Image *meta.Image

	static  *config.Static
	id      Identity
	base    int64 // the version of the stored metadata
	changes *batch.Builder
	nowMs   int64
}

// ReadImage reads the metadata of a stopped single-node broker without changing a file. It ignores a torn tail.
func ReadImage(fsys vfs.FS, dir string) (*meta.Image, error) {
	_, tp := MetadataPartition()
	dir = path.Join(dir, tp.String())
	if _, err := fsys.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		return meta.Empty(), nil
	}
	img, _, err := loadSnapshot(fsys, dir, func(string, error) {}) // without the snapshot, the log is complete or has a gap
	if err != nil {
		return nil, err
	}
	var applyErr error
	err = segment.ScanBatches(fsys, dir, func(b batch.Batch) error {
		img, applyErr = applyBatches(img, b)
		return applyErr
	})
	if err != nil && (applyErr != nil || !kafkaproto.IsCorrupt(err) || vfs.IsUnreadable(err)) {
		return nil, fmt.Errorf("read %s: %w", dir, err)
	}
	return img, nil
}

// NewDraft starts from an image. If the broker is not registered yet, the draft bootstraps the cluster.
func NewDraft(img *meta.Image, id Identity, static *config.Static, nowMs int64) (*Draft, error) {
	d := &Draft{Image: img, static: static, id: id, base: img.Version(), changes: batch.NewBuilder(batch.BuilderOptions{}), nowMs: nowMs}
	return d, d.bootstrap(feature.Newest())
}

func (d *Draft) bootstrap(level feature.Level) error {
	if d.Image.Node(d.id.NodeID) != nil {
		return nil
	}
	_, err := d.Execute(meta.InitCluster{ClusterID: d.id.ClusterID}, meta.Env{BootstrapLevel: level})
	if err == nil {
		_, err = d.Execute(withOwnFeatures(meta.RegisterBroker{ID: d.id.NodeID, Directory: d.id.Directory}), meta.Env{})
	}
	return err
}

// Execute adds the records of a command. It sets Static and Node of env.
func (d *Draft) Execute(cmd meta.Command, env meta.Env) (meta.Result, error) {
	env.Static, env.Node = d.static, d.id.NodeID
	records, result, err := d.Image.Execute(cmd, env)
	if err != nil || len(records) == 0 {
		return result, err
	}
	if err := d.Add(records...); err != nil {
		return nil, err
	}
	return result, nil
}

// Add adds records that were made for the draft's image.
func (d *Draft) Add(records ...meta.Record) error {
	next, err := d.Image.Apply(records...)
	if err == nil {
		err = addCommandRecords(d.changes, records, d.nowMs)
	}
	if err != nil {
		return err
	}
	if d.Image = next; d.changes.Size() > maxCommandBytes {
		return fmt.Errorf("the metadata exceeds %d bytes", maxCommandBytes)
	}
	return nil
}

// Batch returns the changes as one batch.
func (d *Draft) Batch() (batch.Batch, error) { return d.changes.Build() }

// Commit durably appends the changes as one batch and writes meta.properties. fsys and dir are those of the store.
func (d *Draft) Commit(s *store.Store, fsys vfs.FS, dir string) error {
	if err := vfs.WriteFileAtomic(fsys, path.Join(dir, propertiesFile), d.id.bytes()); err != nil {
		return err
	}
	id, tp := MetadataPartition()
	l, err := s.OpenLog(id, tp, logConfig(config.NewResolver(d.static).Broker().Metadata))
	if err != nil {
		return err
	}
	if err := errors.Join(l.Offline(), s.StartSolo(l)); err != nil {
		return err
	}
	if end := int64(l.EndOffset()); end != d.base {
		return fmt.Errorf("the metadata log ends at offset %d, but the changes were prepared for %d", end, d.base)
	}
	if d.changes.Len() > 0 {
		b, err := d.changes.Build()
		if err == nil {
			_, err = l.Append(b, store.AppendOptions{NowMs: d.nowMs})
		}
		if err := errors.Join(err, l.Flush()); err != nil {
			return err
		}
	}
	l.Commit(l.EndOffset())
	return s.RaiseFormat(d.Image.FeatureLevel())
}
