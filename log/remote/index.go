package remote

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/keyindex"
	"github.com/sluicelog/sluice/log/segment"
)

// pageBytes of postings are downloaded at once, so that those of one hash rarely need two requests.
const pageBytes = 16 * keyindex.BlockSize

var errNotIndexed = errors.New("the field was not indexed when the object was uploaded")

// index implements lookup.Index.
type index struct {
	o     *object
	field keyindex.Field
}

func (x index) Reach() (int64, kafkaproto.Offset) { return x.o.Bytes, x.o.Next }

// Find takes the filters from memory, from disk or from the store.
func (x index) Find(dst []uint32, hash, limit uint32, most int) ([]uint32, error) {
	o, k := x.o, x.o.key(filtersKind, 0)
	files := &o.in.reader.filters
	if o.loader().peek(k) == nil {
		if f := files.open(k); f != nil {
			p := &postings{o: o}
			found, err := x.find(f, p, dst, hash, limit, most)
			f.Close()
			if err == nil || p.failed || errors.Is(err, errNotIndexed) {
				return found, err
			}
			files.remove(k)
		}
	}
	c, err := o.loader().use(k, o.filterDownload)
	if segment.AsPending(err) != nil {
		o.loadEarlierFilters()
	}
	if err != nil {
		return dst, err
	}
	found, err := x.find(bytes.NewReader(c.data), &postings{o: o}, dst, hash, limit, most)
	if segment.AsPending(err) != nil { // the caller returns when the postings are there
		o.loader().keepFor(k, keepUnread)
	} else if files.has(k) {
		o.loader().keepFor(k, 0)
	}
	return found, err
}

func (x index) find(filters io.ReaderAt, p *postings, dst []uint32, hash, limit uint32, most int) ([]uint32, error) {
	file, blocks, err := keyindex.Split{Filters: filters, Postings: p, FilterBytes: x.o.FilterBytes, PostingBytes: x.o.postingBytes()}.Open()
	switch {
	case err != nil:
		return dst, err
	case file.ID != indexIdentity(&x.o.Object):
		return dst, kafkaproto.Corruptf("the key index belongs to offsets %d to %d", file.ID.Base, file.ID.Next-1)
	case !file.Has(x.field) || file.Outdated(x.field):
		return dst, errNotIndexed
	}
	p.split = file
	return file.Find(blocks, dst, hash, limit, most)
}

func (o *object) postingBytes() int64 { return o.Size - o.Bytes - o.TableBytes - o.FilterBytes }

func (o *object) filterDownload() *download {
	k, crc, files := o.key(filtersKind, 0), o.FilterCRC, &o.in.reader.filters
	return o.download(piece{
		key: k, offset: o.Size - o.FilterBytes, size: o.FilterBytes, cost: o.FilterBytes,
		decode: func(data []byte) (*content, error) {
			if err := checkCRC("the key index", data, crc); err != nil {
				return nil, err
			}
			files.save(k, data)
			return &content{data: data}, nil
		},
	})
}

// loadEarlierFilters reads ahead for a search, which goes backwards.
func (o *object) loadEarlierFilters() {
	for i := o.index - 1; i >= max(0, o.index-objectsAhead); i-- {
		if earlier := &o.in.objects[i]; earlier.FilterBytes > 0 && !o.in.reader.filters.has(earlier.key(filtersKind, 0)) {
			o.loader().readAhead(earlier.filterDownload())
		}
	}
}

// postings reads whole blocks of that section for one call of Find.
type postings struct {
	o      *object
	split  *keyindex.File
	failed bool // or is pending
}

func (p *postings) ReadAt(block []byte, off int64) (int, error) {
	o, file, from := p.o, p.split, off-off%pageBytes
	k := o.key(postingsKind, int(off/pageBytes))
	c, err := o.loader().use(k, func() *download {
		size := min(pageBytes, o.postingBytes()-from)
		return o.download(piece{
			key: k, offset: o.Bytes + o.TableBytes + from, size: size, cost: size,
			decode: func(data []byte) (*content, error) { return &content{data: data}, file.VerifyPostings(data, from) },
		})
	})
	if p.failed = err != nil; p.failed {
		return 0, fmt.Errorf("postings: %w", err)
	}
	return bytes.NewReader(c.data).ReadAt(block, off-from)
}
