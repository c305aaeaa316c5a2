package unclean

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/remote"
	"github.com/sluicelog/sluice/log/salvage"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/vfs"
)

const (
	bucketReaders   = 16
	manifestTimeout = time.Minute
	objectTimeout   = 30 * time.Minute
)

// Uploaded is what the bucket holds of a partition.
type Uploaded struct {
	// Manifest is the newest one, or nil if there is none or Problem is set.
	Manifest *bucket.Manifest
	Pointer  bucket.Pointer
	Problem  string
	// Refuted are the samples at whose offsets the objects have other records.
	Refuted []salvage.Sample
	// Unlisted is the end of the intact objects that were written after the newest manifest. Their own may be lost.
	Unlisted kafkaproto.Offset
}

// TieredPartitions lists the partitions that may have objects.
func TieredPartitions(surveys []*Survey) []kafkaproto.PartitionID {
	var ids []kafkaproto.PartitionID
	seen := make(map[kafkaproto.PartitionID]bool)
	add := func(id kafkaproto.PartitionID, tiered bool) {
		if tiered && !seen[id] {
			seen[id], ids = true, append(ids, id)
		}
	}
	for _, s := range surveys {
		for _, a := range s.Assignments {
			add(a.ID, a.Tiered)
		}
		for _, c := range s.Copies {
			add(c.ID, c.Remote.State != bucket.Off)
		}
		for _, c := range s.Others {
			add(c.ID, c.Remote.State != bucket.Off)
		}
	}
	return ids
}

func inBucket(id kafkaproto.PartitionID) bucket.Partition {
	return bucket.Partition{Topic: id.Topic, Index: id.Partition}
}

// ReadBucket reads the newest manifest of each partition. It fails if the store does, but not for a corrupt manifest.
func ReadBucket(ctx context.Context, store bucket.Store, ids []kafkaproto.PartitionID) (map[kafkaproto.PartitionID]Uploaded, error) {
	found := make([]Uploaded, len(ids))
	readers, ctx := errgroup.WithContext(ctx)
	readers.SetLimit(bucketReaders)
	for i, id := range ids {
		readers.Go(func() error {
			short, cancel := context.WithTimeout(ctx, manifestTimeout)
			defer cancel()
			m, pointer, err := remote.NewestManifest(short, store, inBucket(id))
			switch {
			case err == nil:
				found[i] = Uploaded{Manifest: m, Pointer: pointer}
			case kafkaproto.IsCorrupt(err):
				found[i].Problem = err.Error()
			case !errors.Is(err, bucket.ErrNotFound):
				return err
			}
			found[i].Unlisted, err = unlistedEnd(ctx, store, inBucket(id), found[i])
			return err
		})
	}
	if err := readers.Wait(); err != nil {
		return nil, err
	}
	all := make(map[kafkaproto.PartitionID]Uploaded, len(ids))
	for i, id := range ids {
		all[id] = found[i]
	}
	return all, nil
}

// unlistedEnd downloads the data objects that are named after the newest manifest, and returns their end.
func unlistedEnd(ctx context.Context, store bucket.Store, p bucket.Partition, up Uploaded) (end kafkaproto.Offset, err error) {
	if up.Problem != "" {
		return 0, nil
	}
	ctx, cancel := context.WithTimeout(ctx, objectTimeout)
	defer cancel()
	var earlier []bucket.Object
	later := false
	err = store.List(ctx, p.Prefix(), func(item bucket.Item) error {
		text, isData := strings.CutSuffix(path.Base(item.Key), bucket.DataSuffix)
		switch name, ok := bucket.ParseName(text); {
		case !ok || !isData:
		case name.Compare(up.Pointer.Manifest) > 0:
			later = true
		default:
			earlier = append(earlier, bucket.Object{Name: name, Size: item.Size})
		}
		return nil
	})
	if err != nil || !later {
		return 0, err
	}
	intact, _, err := (&remote.Inspector{Store: store, Partition: p}).Inspect(ctx, earlier)
	for _, o := range intact {
		end = max(end, o.Next)
	}
	return end, err
}

// CompareSamples adds to the result of ReadBucket which copies have other records than the objects. A bad object refutes nothing.
func CompareSamples(ctx context.Context, store bucket.Store, surveys []*Survey, all map[kafkaproto.PartitionID]Uploaded) error {
	type sampleOf struct {
		id kafkaproto.PartitionID
		salvage.Sample
	}
	seen := make(map[sampleOf]bool)
	for _, survey := range surveys {
		for _, c := range slices.AppendSeq(slices.Clone(survey.Others), maps.Values(survey.Copies)) {
			for _, s := range c.Samples {
				up := all[c.ID]
				if up.Manifest == nil || up.Manifest.State != bucket.Tiered || seen[sampleOf{c.ID, s}] {
					continue
				}
				seen[sampleOf{c.ID, s}] = true
				refuted, err := refutes(ctx, store, up.Manifest, s)
				if err != nil {
					return err
				}
				if refuted {
					up.Refuted = append(up.Refuted, s)
					all[c.ID] = up
				}
			}
		}
	}
	return nil
}

var errFound = errors.New("end of the scan")

func refutes(ctx context.Context, store bucket.Store, m *bucket.Manifest, s salvage.Sample) (refuted bool, err error) {
	at := slices.IndexFunc(m.Objects, func(o bucket.Object) bool { return o.Base <= s.Offset && s.Offset < o.Next })
	if at < 0 {
		return false, nil
	}
	ctx, cancel := context.WithTimeout(ctx, objectTimeout)
	defer cancel()
	err = remote.ScanObject(ctx, store, m.Partition, m.Objects[at], func(b batch.Batch) error {
		if b.NextOffset() <= s.Offset {
			return nil
		}
		refuted = b.BaseOffset() != s.Offset || b.CRC() != s.CRC
		return errFound
	})
	if errors.Is(err, errFound) || remote.IsBad(err) {
		err = nil
	}
	return refuted, err
}

// Download fetches the backups from which the plan continues partitions on the given directories, and aborts their split
// transactions in the bucket. It must precede Apply.
func (p *Plan) Download(ctx context.Context, store bucket.Store, dirs []*Directory) error {
	for _, d := range dirs {
		if err := p.closeCrossing(ctx, store, d); err != nil {
			return err
		}
	}
	for n, s := range p.Steps {
		at := slices.IndexFunc(dirs, func(d *Directory) bool { return d.Survey.Broker == s.Broker })
		if s.split != nil && at >= 0 {
			pointer, err := abortSplit(ctx, store, s.split, s.split.Crossing)
			if err != nil {
				return fmt.Errorf("abort the partly uploaded transactions of %s: %w", s.Partition, err)
			}
			p.Steps[n].target.Remote = pointer
		}
		if s.backup == nil || at < 0 {
			continue
		}
		if err := dirs[at].download(ctx, store, s); err != nil {
			return fmt.Errorf("download the backup of %s: %w", s.Partition, err)
		}
	}
	return nil
}

// abortSplit replaces a manifest with one in which the split ones among some of its crossing transactions are aborted. The
// names keep its term, so that plans agree before and after, and lie far above those that the term's leader has used.
func abortSplit(ctx context.Context, store bucket.Store, m *bucket.Manifest, open []bucket.Crossing) (bucket.Pointer, error) {
	ctx, cancel := context.WithTimeout(ctx, objectTimeout)
	defer cancel()
	last := bucket.Name{Term: m.Name.Term, Counter: m.Name.Counter + 1<<32}
	name := func() bucket.Name { last.Counter++; return last }
	part := *m
	part.Crossing = open
	next, err := remote.AbortSplit(ctx, store, &part, name)
	if err != nil {
		return bucket.Pointer{}, err
	}
	next.Name, next.Crossing = name(), slices.Clone(m.Crossing)
	for n, c := range m.Crossing {
		next.Crossing[n].Committed = c.Committed && !(c.Split() && slices.Contains(open, c))
	}
	return remote.PutManifest(ctx, store, next)
}

// download writes each object as a segment. The directory gets the name of a copy only when it is complete.
func (d *Directory) download(ctx context.Context, store bucket.Store, s Step) error {
	final := path.Join(d.dir, s.target.Source)
	dir := path.Join(d.dir, "download.tmp")
	if err := d.takeLock(); err != nil {
		return err
	}
	if err := errors.Join(d.fs.RemoveAll(dir), d.fs.MkdirAll(dir, 0o755)); err != nil {
		return err
	}
	name := func(base kafkaproto.Offset) string { return path.Join(dir, fmt.Sprintf("%020d.log", base)) }
	for _, o := range s.backup.Objects {
		if err := d.downloadObject(ctx, store, s.backup.Partition, o, name(o.Base)); err != nil {
			return errors.Join(err, d.fs.RemoveAll(dir))
		}
	}
	err := errors.Join(vfs.WriteFileAtomic(d.fs, name(s.backup.End), closingMarkers(s.backup)),
		segment.WriteMetadata(d.fs, dir, s.target.ID.Topic), d.fs.SyncDir(dir), d.fs.RemoveAll(final))
	if err != nil {
		return err
	}
	return errors.Join(d.fs.Rename(dir, final), d.fs.SyncDir(d.dir))
}

func (d *Directory) downloadObject(ctx context.Context, store bucket.Store, p bucket.Partition, o bucket.Object, name string) error {
	ctx, cancel := context.WithTimeout(ctx, objectTimeout)
	defer cancel()
	f, err := vfs.Create(d.fs, name)
	if err != nil {
		return err
	}
	var size int64
	err = remote.ScanObject(ctx, store, p, o, func(b batch.Batch) error {
		n, err := f.WriteAt(b, size)
		size += int64(n)
		return err
	})
	return errors.Join(err, f.Sync(), f.Close())
}
