package keyindex

import (
	"bytes"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
)

// model is what was added: positions by hash, ascending.
type model struct {
	at     map[uint32][]uint32
	unread []uint32
}

func (m *model) add(t *Table, hash, pos uint32) {
	t.Add(pos, hash)
	if list := m.at[hash]; len(list) == 0 || list[len(list)-1] != pos {
		m.at[hash] = append(list, pos)
	}
}

// must gives the newest positions below limit that a search may not miss.
func (m *model) must(hash, limit uint32) []uint32 {
	all := slices.Concat(m.at[hash], m.unread)
	slices.Sort(all)
	all = slices.Compact(all)
	slices.Reverse(all)
	return slices.DeleteFunc(all, func(p uint32) bool { return p >= limit })
}

// check compares what find gives with the model: nothing missing, newest first, no position twice.
func (m *model) check(t *rapid.T, what string, hash, limit uint32, most int, exact bool,
	find func(dst []uint32, hash, limit uint32, most int) []uint32) {
	t.Helper()
	got := find([]uint32{7}, hash, limit, most)
	if got[0] != 7 {
		t.Fatalf("%s: what was there before is %v", what, got[:1])
	}
	got = got[1:]
	if len(got) > most || !slices.IsSortedFunc(got, func(a, b uint32) int { return int(int64(b) - int64(a)) }) ||
		len(slices.Compact(slices.Clone(got))) != len(got) || len(got) > 0 && got[0] >= limit {
		t.Fatalf("%s: %v is not newest first, below %d, at most %d", what, got, limit, most)
	}
	want := m.must(hash, limit)
	floor := uint32(0) // positions below were cut off by most
	if len(got) == most {
		floor = got[len(got)-1]
	}
	for _, p := range want {
		if p >= floor && !slices.Contains(got, p) {
			t.Fatalf("%s: hash %08x: %v lacks %d of %v", what, hash, got, p, want)
		}
	}
	if exact && !slices.Equal(got, want[:min(len(want), most)]) {
		t.Fatalf("%s: hash %08x: %v, want %v", what, hash, got, want)
	}
}

// TestModel compares tables and files of several parts with a map.
func TestModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		// Few different hashes make chains, many make slots; those that differ in some bits only collide.
		hashes := rapid.SampledFrom([]*rapid.Generator[uint32]{
			rapid.Uint32Range(0, 5), rapid.Uint32(),
			rapid.Map(rapid.Uint32Range(0, 255), func(v uint32) uint32 { return 0xabcd0011 | v<<8 }),
		}).Draw(t, "hashes")
		m := &model{at: map[uint32][]uint32{}}
		var file bytes.Buffer
		w := NewWriter(&file, []Field{Key, "header:x"})
		pos := uint32(0)
		for range rapid.IntRange(1, 3).Draw(t, "parts") {
			table := Table{size: rapid.IntRange(0, 50).Draw(t, "run")}
			part := &model{at: map[uint32][]uint32{}}
			for range rapid.IntRange(0, 300).Draw(t, "batches") {
				pos += rapid.Uint32Range(61, 5000).Draw(t, "size")
				if rapid.IntRange(0, 50).Draw(t, "unreadable") == 0 {
					table.AddUnread(pos)
					part.unread, m.unread = append(part.unread, pos), append(m.unread, pos)
				}
				for range rapid.IntRange(0, 8).Draw(t, "records") {
					h := hashes.Draw(t, "hash")
					part.add(&table, h, pos)
					m.add(new(Table), h, pos)
				}
			}
			for h := range part.at {
				part.check(t, "table", h, math.MaxUint32, 1+len(part.at[h])/2, true, table.Find)
				part.check(t, "table", h, pos/2, 1000, true, table.Find)
			}
			part.check(t, "table", 0x12345678, pos, 10, true, table.Find)
			if err := w.Add(&table); err != nil {
				t.Fatal(err)
			}
		}
		id := Identity{Base: 5, Next: 900, Size: int64(pos), Sums: 1, LastHeader: 2}
		if err := w.Close(id); err != nil {
			t.Fatal(err)
		}
		r := bytes.NewReader(file.Bytes())
		f, err := Open(r, r.Size())
		if err != nil {
			t.Fatal(err)
		}
		if f.ID != id || !f.Has(Key) || !f.Has("header:x", Key) || f.Has("header:y") {
			t.Fatalf("%+v", f)
		}
		find := func(dst []uint32, hash, limit uint32, most int) []uint32 {
			got, err := f.Find(r, dst, hash, limit, most)
			if err != nil {
				t.Fatal(err)
			}
			return got
		}
		for h := range m.at {
			m.check(t, "file", h, math.MaxUint32, 1+len(m.at[h])/2, false, find)
			m.check(t, "file", h, pos/2, 1000, false, find)
		}
		m.check(t, "file", 0x12345678, pos, 10, false, find)
	})
}

// fileOf is a file of n keys in batches of ten.
func fileOf(t testing.TB, n int) ([]byte, *Table) {
	var table Table
	for i := range n {
		table.Add(uint32(i/10*1000), Key.Hash(fmt.Appendf(nil, "key-%d", i)))
	}
	var out bytes.Buffer
	w := NewWriter(&out, []Field{Key})
	if err := w.Add(&table); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(Identity{Size: int64(n) * 100}); err != nil {
		t.Fatal(err)
	}
	return out.Bytes(), &table
}

// TestSizes holds what the design promises: bytes per key on disk and in memory, and how often a key that
// is not there leads to a batch.
func TestSizes(t *testing.T) {
	const n = 200_000
	file, table := fileOf(t, n)
	if per := float64(len(file)) / n; per > 8.6 {
		t.Errorf("%.2f bytes a key on disk", per)
	}
	if per := float64(table.Bytes()) / n; per > 11 {
		t.Errorf("%.2f bytes a key in memory", per)
	}
	r := bytes.NewReader(file)
	f, err := Open(r, r.Size())
	if err != nil {
		t.Fatal(err)
	}
	passed, wrong := 0, 0
	for i := range n {
		h := Key.Hash(fmt.Appendf(nil, "other-%d", i))
		if at, bits := line(h, f.parts[0].lines); hasBits(lineOf(t, f, r, at), bits) {
			passed++
		}
		got, err := f.Find(r, nil, h, math.MaxUint32, 10)
		if err != nil {
			t.Fatal(err)
		}
		wrong += len(got)
	}
	if passed > n*2/100 || wrong > n/1000 {
		t.Errorf("of %d keys that are not there %d pass the filter and %d lead to a batch", n, passed, wrong)
	}
	t.Logf("%.2f bytes a key on disk, %.2f in memory; %.2f %% pass the filter, %d of %d lead to a batch",
		float64(len(file))/n, float64(table.Bytes())/n, float64(passed)*100/n, wrong, n)
}

func lineOf(t *testing.T, f *File, r *bytes.Reader, at uint32) []byte {
	c := cursor{r: r, b: new(block)}
	l, err := c.item(f.parts[0].lineBlock(), at, perLines, lineSize)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// TestDamage flips a bit in every block, cuts the file at every block, and swaps blocks: a key that is
// there is found, or the damage is.
func TestDamage(t *testing.T) {
	const n = 8_000
	file, _ := fileOf(t, n)
	blocks := len(file) / BlockSize
	random := rand.New(rand.NewPCG(1, 2))
	look := func(what string, damaged []byte) {
		r := bytes.NewReader(damaged)
		f, err := Open(r, r.Size())
		if err != nil {
			if !kafkaproto.IsCorrupt(err) {
				t.Errorf("%s: open: %v", what, err)
			}
			return
		}
		found := 0
		for i := 0; i < n; i += 7 {
			got, err := f.Find(r, nil, Key.Hash(fmt.Appendf(nil, "key-%d", i)), math.MaxUint32, 10)
			switch {
			case kafkaproto.IsCorrupt(err):
				found++
			case err != nil || !slices.Contains(got, uint32(i/10*1000)):
				t.Fatalf("%s: key %d: %v, %v", what, i, got, err)
			}
		}
		if found == 0 {
			t.Errorf("%s: nobody has noticed", what)
		}
	}
	for b := range blocks {
		damaged := bytes.Clone(file)
		damaged[b*BlockSize+random.IntN(BlockSize)] ^= 1 << random.IntN(8)
		look(fmt.Sprint("bit in block ", b), damaged)
		look(fmt.Sprint("cut at block ", b), file[:b*BlockSize])
		if b > 0 {
			swapped := bytes.Clone(file)
			copy(swapped[b*BlockSize:], file[(b-1)*BlockSize:b*BlockSize])
			look(fmt.Sprint("block before in the place of ", b), swapped)
		}
	}
}

func TestFields(t *testing.T) {
	fields, err := ParseFields(" header:b, key,key ,header:a")
	if err != nil || !slices.Equal(fields, []Field{"header:a", "header:b", Key}) {
		t.Fatalf("%v, %v", fields, err)
	}
	for _, bad := range []string{"keys", "header:", "value", "key,x"} {
		if _, err := ParseFields(bad); err == nil {
			t.Errorf("%q is taken", bad)
		}
	}
	r := &batch.Record{Key: []byte("k"), Headers: []batch.RecordHeader{
		{Key: "a", Value: []byte("k")}, {Key: "a", Value: []byte("2")}, {Key: "b"}, {Key: "c", Value: []byte("3")},
	}}
	got := NewSchemaHasher(fields, nil).Append(nil, r)
	want := []uint32{Key.Hash([]byte("k")), Field("header:a").Hash([]byte("k")), Field("header:a").Hash([]byte("2"))}
	if !slices.Equal(got, want) || want[0] == want[1] {
		t.Errorf("hashes %08x, want %08x", got, want)
	}
	if !Key.Has(r, []byte("k")) || Key.Has(r, []byte("2")) || !Field("header:a").Has(r, []byte("2")) ||
		Field("header:b").Has(r, []byte{}) || Key.Has(&batch.Record{}, []byte{}) {
		t.Error("Has is wrong")
	}
}

// FuzzOpen reads any bytes as a file (KI4).
func FuzzOpen(f *testing.F) {
	for _, n := range []int{1, 100, 3000} {
		file, _ := fileOf(f, n)
		f.Add(file, uint32(5))
	}
	f.Fuzz(func(t *testing.T, b []byte, hash uint32) {
		b = bytes.Clone(b)
		for no := 0; (no+1)*BlockSize <= len(b); no++ { // or nothing gets past the first block
			seal(b[no*BlockSize:(no+1)*BlockSize], uint32(no))
		}
		r := bytes.NewReader(b)
		file, err := Open(r, r.Size())
		if err != nil {
			return
		}
		if got, err := file.Find(r, nil, hash, math.MaxUint32, 100); err == nil && len(got) > 100 {
			t.Errorf("%d positions", len(got))
		}
	})
}

// BenchmarkBuild makes an index of four million keys in batches of a hundred: in memory, and as a file.
func BenchmarkBuild(b *testing.B) {
	const n, per = 4_000_000, 100
	random := rand.New(rand.NewPCG(1, 2))
	hashes := make([]uint32, n)
	for i := range hashes {
		hashes[i] = random.Uint32()
	}
	var table Table
	each := func(b *testing.B) { b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/n, "ns/key") }
	b.Run("table", func(b *testing.B) {
		for b.Loop() {
			table.Reset()
			for i := 0; i < n; i += per {
				table.Add(uint32(i*1000), hashes[i:i+per]...)
			}
		}
		each(b)
	})
	b.Run("sort", func(b *testing.B) {
		for b.Loop() {
			table.sorted()
		}
		each(b)
	})
	b.Run("file", func(b *testing.B) {
		for b.Loop() {
			if err := NewWriter(io.Discard, []Field{Key}).Add(&table); err != nil {
				b.Fatal(err)
			}
		}
		each(b)
	})
	b.Run("find", func(b *testing.B) {
		var found []uint32
		for b.Loop() {
			found = table.Find(found[:0], random.Uint32(), math.MaxUint32, 10)
		}
	})
}
