package remote_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/keyindex"
	"github.com/sluicelog/sluice/log/lookup"
	"github.com/sluicelog/sluice/log/remote"
	"github.com/sluicelog/sluice/log/remotetest"
	"github.com/sluicelog/sluice/log/segment"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// sample returns an object and a manifest that use every field.
func sample() (object []byte, m *bucket.Manifest) {
	var store remotetest.Bucket
	m = &bucket.Manifest{
		Partition: bucket.Partition{Topic: kafkaproto.TopicID{1, 2, 3}, Index: 4}, Name: bucket.Name{Term: 5, Counter: 7},
		State: bucket.Tiered, WrittenMs: 1003, LogStart: 11, End: 710, Epochs: []bucket.Epoch{{Epoch: 3, Start: 11}, {Epoch: 5, Start: 500}},
		Crossing: []bucket.Crossing{{Producer: 8, Epoch: 2, First: 700, Committed: true}},
	}
	name := bucket.Name{Term: 5, Counter: 6}
	m.Objects = append(m.Objects, must(remote.PutObject(context.Background(), &store, m.Partition, name, input(remote.Input{
		Aborted: []segment.AbortedTxn{{ProducerID: 9, FirstOffset: 2, LastOffset: 800, LastStable: 801}},
		Fields:  byKey.Fields, FirstWrittenMs: 1001, WrittenMs: 1002, ChunkBytes: 4000,
	}, 10, batches(10, 7, 100, 0)))))
	object, _ = store.Object(m.Partition.DataKey(name))
	return object, m
}

// TestGoldenFormats fails if the stored bytes change. A missing file is created; commit it.
func TestGoldenFormats(t *testing.T) {
	object, m := sample()
	manifest, crc := bucket.EncodeManifest(m)
	for name, got := range map[string][]byte{"testdata/level6.data": object, "testdata/level6.manifest": manifest} {
		want, err := os.ReadFile(name)
		if err != nil {
			t.Error(errors.Join(err, os.WriteFile(name, got, 0o644)))
		} else if !bytes.Equal(got, want) {
			t.Errorf("%s differs from what this release writes", name)
		}
	}
	if got, gotCRC, err := bucket.DecodeManifest(manifest); !reflect.DeepEqual(got, m) || gotCRC != crc {
		t.Errorf("decoded %+v, %v", got, err)
	}
}

func withCRC(body []byte) []byte {
	return binary.BigEndian.AppendUint32(slices.Clone(body), crc32.Checksum(body, castagnoli))
}

func TestManifestsAreVerified(t *testing.T) {
	_, m := sample()
	var store remotetest.Bucket
	if _, _, err := remote.NewestManifest(t.Context(), &store, m.Partition); !errors.Is(err, bucket.ErrNotFound) {
		t.Errorf("an empty prefix gives %v", err)
	}
	older := must(remote.PutManifest(t.Context(), &store, m))
	intact, _ := store.Object(m.Partition.ManifestKey(m.Name))
	m.Name.Counter++
	pointer := must(remote.PutManifest(t.Context(), &store, m))
	if got, to, err := remote.NewestManifest(t.Context(), &store, m.Partition); !reflect.DeepEqual(got, m) || to != pointer {
		t.Errorf("the newest manifest is %+v, %v", got, err)
	}
	get := func(to bucket.Pointer, data []byte) error {
		store.SetObject(m.Partition.ManifestKey(to.Manifest), data)
		_, err := remote.GetManifest(t.Context(), &store, m.Partition, to)
		return err
	}
	for i := range intact {
		data := slices.Clone(intact)
		if data[i] ^= 1; !remote.IsBad(get(older, data)) || !remote.IsBad(get(older, intact[:i])) {
			t.Errorf("a manifest that is changed or truncated at byte %d passes", i)
		}
	}
	otherCRC := older
	if otherCRC.CRC++; !remote.IsBad(get(otherCRC, intact)) || !remote.IsBad(get(pointer, intact)) {
		t.Error("another manifest passes for the committed one")
	}
	later := slices.Clone(intact[:len(intact)-4])
	later[5]++
	if err := get(older, withCRC(later)); err == nil || remote.IsBad(err) || !strings.Contains(err.Error(), "version 2") {
		t.Errorf("a later version gives %v", err)
	}
	if m.End++; func() error { _, err := remote.PutManifest(t.Context(), &store, m); return err }() == nil {
		t.Error("a manifest with a gap is written")
	}
}

func TestPutObjectWritesNothingFromBadInput(t *testing.T) {
	good := batches(10, 3, 1, 10)
	corrupt := good[1].Clone()
	corrupt[len(corrupt)-1] ^= 1
	secondPass := func(err error, all ...batch.Batch) remote.Input {
		in, calls := input(byKey, 10, good), 0
		in.Scan = func(visit func(batch.Batch) error) error {
			if calls++; calls == 1 {
				return input(byKey, 10, good).Scan(visit)
			}
			return errors.Join(input(byKey, 10, all).Scan(visit), err)
		}
		return in
	}
	for reason, in := range map[string]remote.Input{
		"CRC":          input(byKey, 10, []batch.Batch{good[0], corrupt}),
		"out of order": input(byKey, 10, []batch.Batch{good[1], good[0], good[2]}),
		"outside":      input(byKey, 11, good),
		"no offsets":   input(byKey, 13, good),
		"gone":         secondPass(segment.ErrGone, good[0]),
		"":             secondPass(nil, good[0], corrupt, good[2]),
	} {
		var store remotetest.Bucket
		_, err := remote.PutObject(t.Context(), &store, bucket.Partition{}, bucket.Name{Term: 1}, in)
		if err == nil || !strings.Contains(err.Error(), reason) || len(store.Keys("")) > 0 {
			t.Errorf("%q: %v, and the bucket has %v", reason, err, store.Keys(""))
		}
	}
}

func FuzzManifest(f *testing.F) {
	_, m := sample()
	data, _ := bucket.EncodeManifest(m)
	f.Add(data[:len(data)-4])
	f.Fuzz(func(t *testing.T, body []byte) {
		m, _, err := bucket.DecodeManifest(withCRC(body))
		if err != nil {
			return
		}
		data, _ := bucket.EncodeManifest(m)
		if again, _, err := bucket.DecodeManifest(data); !reflect.DeepEqual(again, m) {
			t.Errorf("%+v becomes %+v, %v", m, again, err)
		}
	})
}

// FuzzObject changes one section of an object, and gives it the right CRCs so that the parsers see it.
func FuzzObject(f *testing.F) {
	object, m := sample()
	o := m.Objects[0]
	f.Add(uint32(0), []byte{})
	for _, at := range []int64{7, 10, o.Bytes + 25, o.Bytes + 50, o.Size - o.FilterBytes, o.Size - keyindex.BlockSize + 42} {
		f.Add(uint32(at), []byte{0x80, 1})
	}
	f.Fuzz(func(t *testing.T, at uint32, change []byte) {
		data, o := slices.Clone(object), o
		copy(data[int(at)%len(data):], change)
		table := data[o.Bytes : o.Bytes+o.TableBytes]
		const header, entry = 30, 44
		for c := table[header:]; len(c) >= entry; c = c[entry:] {
			if pos, size := int64(binary.BigEndian.Uint32(c[16:])), int64(binary.BigEndian.Uint32(c[20:])); pos+size <= o.Bytes {
				binary.BigEndian.PutUint32(c[40:], crc32.Checksum(data[pos:pos+size], castagnoli))
			}
		}
		o.TableCRC, o.FilterCRC = crc32.Checksum(table, castagnoli), crc32.Checksum(data[o.Size-o.FilterBytes:], castagnoli)
		withRig(t, 0, func(r *rig) {
			p := r.partition(0)
			p.manifest.Objects, p.manifest.End = []bucket.Object{o}, o.Next
			p.Start.Store(int64(o.Base))
			r.store.SetObject(p.key(0), data)
			p.keepLocal(o.Next)
			if err := remote.VerifyObject(r.Context(), r.store, p.manifest.Partition, o); err != nil && bytes.Equal(data, object) {
				t.Error(err)
			}
			for off := o.Base; off < o.Next; {
				rg, err := p.read(off)
				if rg.Release(); err != nil || rg.Len == 0 {
					break
				}
				if rg.Next <= off {
					t.Fatalf("the read at offset %d continues at %d", off, rg.Next)
				}
				off = rg.Next
			}
			_, _ = lookup.Find(p.Records(o.Next, o.Next), lookup.Question{Field: keyindex.Key, Value: []byte("k77"), Limit: 9, MaxBytes: 999, Wait: wait})
		})
	})
}
