package remote

import (
	"sort"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/internal/segments"
)

const (
	// manifestCost is reserved for a manifest until its size is known.
	manifestCost = 64 << 10
	// objectCost is the memory for each object of a loaded manifest.
	objectCost = 256
)

// pointed implements segments.Remote. It is all that a partition keeps of its objects outside the cache.
type pointed struct {
	reader    *Reader
	partition bucket.Partition
	to        bucket.Pointer
}

// manifest is a manifest as the cache keeps it.
type manifest struct {
	*pointed
	header  bucket.Manifest // without its objects
	objects []object
	list    *segments.Objects
}

func (m *manifest) cost() int64 { return entryCost + int64(len(m.objects))*objectCost }

func (p *pointed) key() key {
	return key{partition: p.partition, name: p.to.Manifest, kind: manifestKind, n: int(p.to.CRC)}
}

func (p *pointed) Info() segments.Info {
	return segments.Info{Base: p.to.Start, Next: p.to.End, Size: p.to.Bytes, MaxTimestamp: p.to.MaxTimestamp, WrittenMs: -1}
}

func (p *pointed) Objects() (*segments.Objects, error) {
	c, err := p.reader.loader.use(p.key(), p.download)
	if err != nil {
		return nil, err
	}
	return c.manifest.list, nil
}

func (p *pointed) download() *download {
	return &download{
		key: p.partition.ManifestKey(p.to.Manifest), listedIn: p.to.Manifest, base: p.to.Start, next: p.to.End,
		pieces: []piece{{key: p.key(), size: -1, cost: min(manifestCost, p.reader.loader.cache.manifests.capacity/4), decode: p.decode}},
	}
}

func (p *pointed) decode(data []byte) (*content, error) {
	stored, err := decodePointed(data, p.partition, p.to)
	if err != nil {
		return nil, err
	}
	// Readers would skip the offsets that the pointer promises and the objects lack.
	if has := stored.Pointer(p.to.CRC); has.Start > p.to.Start || has.End < p.to.End {
		return nil, kafkaproto.Corruptf("the manifest has offsets %d to %d, not %d to %d", has.Start, has.End-1, p.to.Start, p.to.End-1)
	}
	p.reader.health.keepListed(stored)
	m := &manifest{pointed: p, header: *stored, objects: make([]object, len(stored.Objects))}
	m.header.Objects = nil
	all := make([]segments.Object, len(m.objects))
	for i, o := range stored.Objects {
		m.objects[i] = object{Object: o, in: m, index: i}
		all[i] = &m.objects[i]
	}
	m.list = segments.NewObjects(all)
	return &content{manifest: m}, nil
}

func (p *pointed) NewestAround(off kafkaproto.Offset) int64 {
	c := p.reader.loader.peek(p.key())
	if c == nil {
		return p.to.MaxTimestamp
	}
	objects := c.manifest.objects
	i := sort.Search(len(objects), func(i int) bool { return objects[i].Next > off })
	if i == len(objects) {
		return -1
	}
	if c = p.reader.loader.peek(objects[i].key(tableKind, 0)); c != nil {
		if n := c.table.holding(off); n < len(c.table.chunks) {
			return c.table.chunks[n].MaxTimestamp
		}
	}
	return objects[i].MaxTimestamp
}
