package remote_test

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/memory"
	"github.com/sluicelog/sluice/log/keyindex"
	"github.com/sluicelog/sluice/log/lookup"
	"github.com/sluicelog/sluice/log/remote"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/selector"
)

func TestKeyAmongAHundredObjectsTakesAboutFiveRequests(t *testing.T) {
	withRig(t, 0, func(r *rig) {
		p := r.partition(0).fill(remote.Input{Fields: byKey.Fields, ChunkBytes: 4000}, 100, 20, 100, 1)
		began := time.Now()
		if gets := r.gets(func() { p.wantRecord(p.findKey(7), 7) }); gets > 110 || time.Since(began) > 20*latency {
			r.Errorf("without filters, a lookup took %d requests and %v", gets, time.Since(began))
		}
		const lookups = 20
		gets := 0
		for i := range kafkaproto.Offset(lookups) {
			r.reader.DropCache() // only the filters on disk remain
			gets += r.gets(func() { p.wantRecord(p.findKey(i*9973), i*9973) })
		}
		// The manifest, postings, a table and a chunk, and postings for a filter in a hundred.
		if r.Logf("%.1f requests per lookup", float64(gets)/lookups); gets > lookups*11/2 {
			r.Errorf("%d lookups took %d requests", lookups, gets)
		}
	})
}

func TestCorruptKeyIndexFallsBackToTheRecords(t *testing.T) {
	withRig(t, 0, func(r *rig) {
		p := r.partition(0).fill(byKey, 1, 10, 100, 1)
		p.wantRecord(p.findKey(77), 77)
		cached := must(r.fs.OpenFile("/cache/"+must(r.fs.ReadDir("/cache"))[0].Name(), os.O_WRONLY, 0))
		must(cached.WriteAt([]byte("damage"), 100))
		cached.Close()
		r.reader.DropCache()
		p.wantRecord(p.findKey(77), 77)

		o := p.manifest.Objects[0]
		intact, _ := r.store.Object(p.key(0))
		for _, at := range []int64{o.Bytes + o.TableBytes, o.Size - 1} {
			data := slices.Clone(intact)
			data[at] ^= 1
			r.store.SetObject(p.key(0), data)
			r.reader.SetLimits(remote.Limits{})
			r.reader.DropCache()
			if found := p.findKey(77); len(found.Records) != 1 || len(found.Scanned) != 1 || len(found.Skipped) > 0 || p.badKeys() != p.key(0) {
				r.Errorf("byte %d: %d records in %+v, and the bad objects are %q", at, len(found.Records), found.Partition, p.badKeys())
			}
			if err := remote.VerifyObject(r.Context(), r.store, p.manifest.Partition, o); !remote.IsBad(err) {
				r.Errorf("byte %d: the verification gives %v", at, err)
			}
		}
	})
}

// keyAsField stands in for the registry. Every field of a record is its key, and the schema of "k5" may be unknown.
type keyAsField struct{ unknown bool }

func (s keyAsField) Reader(*selector.FieldPath) selector.FieldReader { return s }

func (s keyAsField) Read(r *batch.Record) (selector.FieldValue, error) {
	if s.unknown && string(r.Key) == "k5" {
		return selector.FieldValue{}, &selector.UnknownSchemaError{Schema: "id 5", Reason: os.ErrNotExist}
	}
	return selector.FieldValue{Kind: selector.Scalar, Text: r.Key}, nil
}

func TestFieldIndexFindsRecordsWhoseSchemaArrivedAfterTheUpload(t *testing.T) {
	withRig(t, 0, func(r *rig) {
		const field = "field:$.id"
		p := r.partition(0).fill(remote.Input{Fields: []keyindex.Field{field}, Schemas: keyAsField{unknown: true}}, 2, 100, 10, 1)
		for value, off := range map[string]kafkaproto.Offset{"k5": 5, "k1234": 1234} {
			p.wantRecord(p.find(lookup.Question{Field: field, Value: []byte(value), Schemas: keyAsField{}}), off)
		}
	})
}

func TestFieldIndexOfRelease03IsNotTrusted(t *testing.T) {
	withRig(t, 0, func(r *rig) {
		const field = "field:$.id"
		p := r.partition(0).fill(remote.Input{Fields: []keyindex.Field{field, keyindex.Key}, Schemas: keyAsField{}}, 1, 10, 10, 1)
		o, table := &p.manifest.Objects[0], crc32.MakeTable(crc32.Castagnoli)
		data, _ := r.store.Object(p.key(0))
		data = bytes.Clone(data)
		filters := data[o.Size-o.FilterBytes:]
		head := filters[:keyindex.BlockSize-4]
		head[4+binary.BigEndian.Uint16(head[2:])] = 0 // the revision
		binary.BigEndian.PutUint32(filters[len(head):], crc32.Checksum(head, table))
		o.FilterCRC = crc32.Checksum(filters, table)
		r.store.SetObject(p.key(0), data)
		p.commit()
		for f, scans := range map[keyindex.Field]int{field: 1, keyindex.Key: 0} {
			found := p.find(lookup.Question{Field: f, Value: []byte("k77"), Schemas: keyAsField{}})
			if len(found.Records) != 1 || len(found.Scanned) != scans || p.badKeys() != "" {
				r.Errorf("%s: %d records in %+v, and the bad objects are %q", f, len(found.Records), found.Partition, p.badKeys())
			}
		}
	})
}

func TestCandidatesNeedNoChunk(t *testing.T) {
	withRig(t, 0, func(r *rig) {
		p := r.partition(0).fill(remote.Input{Fields: byKey.Fields, ChunkBytes: 1}, 2, 10, 100, 1)
		var got []ask.Range
		gets := r.gets(func() {
			for pending := new(segment.PendingError); pending != nil; {
				var to kafkaproto.Offset
				var known bool
				got, to, known, pending = lookup.Candidates(p.Records(2000, 2000), keyindex.Key, [][]byte{[]byte("k7"), []byte("k777")}, 150, 10)
				if pending != nil {
					wait(pending)
				} else if to != 1000 || !known {
					r.Errorf("known up to %d: %v", to, known)
				}
			}
		})
		if !slices.Equal(got, []ask.Range{{From: 700, To: 800}}) || gets != 4 {
			r.Errorf("%v after %d requests, want one each for the manifest, filters, postings and table", got, gets)
		}
	})
}

func TestKeyIndexLargerThanItsMemory(t *testing.T) {
	memory.SetLimit(4 << 20) // 1,024 keys in a part, and 16 KiB of postings
	defer memory.SetLimit(memory.DefaultLimit)
	withRig(t, 64<<20, func(r *rig) {
		p := r.partition(0).fill(byKey, 1, 70, 1024, 0)
		if err := remote.VerifyObject(r.Context(), r.store, p.manifest.Partition, p.manifest.Objects[0]); err != nil {
			r.Fatal(err)
		}
		for off := kafkaproto.Offset(0); off < p.manifest.End; off += 4999 { // the last batches are in no part
			p.wantRecord(p.findKey(off), off)
		}
	})
}
