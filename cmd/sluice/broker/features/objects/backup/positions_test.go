package backup

import (
	"maps"
	"reflect"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluicelog/sluice/cmd/sluice/calls/finished"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/history"
	"github.com/sluicelog/sluice/log/bucket"
)

func TestEpochsNeedVersion2(t *testing.T) {
	for version, proved := range map[byte]bool{plainVersion: false, epochVersion: true} {
		want := testFile()
		if proved {
			want.groups[1].positions[1].epoch, want.groups[1].positions[1].proved = 9, true
		}
		data, err := want.encode()
		if got, failure := decodeFile(data); err != nil || failure != nil || data[len(magic)+1] != version || !reflect.DeepEqual(got, want) {
			t.Errorf("version %d: got %+v, %v, %v", version, got, err, failure)
		}
	}
}

// The log had an election at offset 6, and lost its records from offset 20.
func TestOnlyALossLowersAnIntactPosition(t *testing.T) {
	old, err := testFile().image()
	if err != nil {
		t.Fatal(err)
	}
	found := contents{orders: {0: &stored{epochs: []bucket.Epoch{{Epoch: 1}, {Epoch: 2, Start: 6}, {Epoch: 10002, Start: 20}}}}}
	topics := []meta.RestoredTopic{{Name: "orders", Seeds: []meta.Seed{{End: 30}}}}
	for name, c := range map[string]struct {
		proof, intact kafkaproto.LeaderEpoch
		want          kafkaproto.Offset
		doubted       bool
	}{
		"proven":                  {10002, 12502, 24, false},
		"before the loss":         {2, 2502, 20, false},
		"old epoch":               {1, 12502, 24, true},
		"old epoch before a loss": {1, 2502, 20, true},
		"below level 9":           {1, 0, 6, false},
		"copied doubt":            {history.Doubted, 12502, 24, true},
	} {
		f, p := testFile(), at(orders, 0, 24)
		p.epoch, p.proved, p.intact = c.proof, true, c.intact
		if f.groups = []groupState{{id: "audit", positions: []position{p}}}; c.intact > 0 {
			f.uploads = uploads{} // as version 4 is decoded
		}
		roundTrip(t, f)
		groups, _ := restoredPositions(&source{file: f, old: old, earlier: f}, found, topics, nil)
		if got := groups[0].positions[0]; got.offset != c.want || (got.epoch == history.Doubted) != c.doubted {
			t.Errorf("%s: got %+v", name, got)
		}
		if (f.version() == intactVersion) != (c.intact > 0) {
			t.Errorf("%s: version %d", name, f.version())
		}
	}
}

func TestAddedPartitionsAreRestoredAsStarts(t *testing.T) {
	for name, c := range map[string]struct {
		level feature.Level
		group groupState
		want  bool
	}{
		"consumer group":  {feature.Level14, groupState{id: "g"}, true},
		"share group":     {feature.Level14, groupState{id: "g", share: true}, false},
		"acked retention": {feature.Level14, groupState{id: "audit"}, false},
		"below level 14":  {feature.Level13, groupState{id: "g"}, false},
	} {
		f := testFile()
		f.records = []string{
			record("FEATURE_LEVEL", `"name":%q,"featureLevel":%d`, feature.Name, c.level),
			record("TOPIC", `"name":"orders","topicId":"%s","topicVersion":1,"partitions":[[0]],"config":{"retention.acked.groups":"audit"}`, orders),
			record("IMAGE", `"version":9,"featuresEpoch":-1`),
		}
		old, err := f.image()
		if err != nil {
			t.Fatal(err)
		}

		c.group.positions = []position{at(orders, 0, 24)}
		f.groups = []groupState{c.group}
		topics := []meta.RestoredTopic{{Name: "orders", Seeds: []meta.Seed{{End: 30}, {Start: 5, End: 30}}}}
		groups, _ := restoredPositions(&source{file: f, old: old, earlier: f}, nil, topics, nil)
		if got := groups[0].positions; len(got) != 2 || got[0].isStart || got[1].isStart != c.want || got[1].offset != 5 {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}

// deadLetters is a model of a partition whose records are unique.
type deadLetters struct {
	records []int
	epochs  []bucket.Epoch
	done    map[int]bool
	written int
}

func (l *deadLetters) step(t *rapid.T) {
	if rapid.Bool().Draw(t, "loss") {
		l.records = l.records[:rapid.IntRange(0, len(l.records)).Draw(t, "kept")]
		next := bucket.Epoch{Epoch: l.epochs[len(l.epochs)-1].Epoch + 1, Start: kafkaproto.Offset(len(l.records))}
		for len(l.epochs) > 0 && l.epochs[len(l.epochs)-1].Start >= next.Start {
			l.epochs = l.epochs[:len(l.epochs)-1]
		}
		l.epochs = append(l.epochs, next)
	}
	for range rapid.IntRange(0, 6).Draw(t, "written") {
		l.written++
		l.records = append(l.records, l.written)
	}
}

// redrive finishes some records, and returns a backup with its progress.
func (l *deadLetters) redrive(t *rapid.T) *file {
	var done []finished.Range
	for offset, id := range l.records {
		if l.done[id] = l.done[id] || rapid.Bool().Draw(t, "finish"); l.done[id] {
			done = append(done, finished.Range{From: int64(offset), To: int64(offset) + 1})
		}
	}
	p := position{PartitionID: kafkaproto.PartitionID{Topic: orders}, epoch: l.epochs[len(l.epochs)-1].Epoch, proved: true}
	later := finished.RangesOf(done...)
	if later.Has(0) {
		p.offset, later = kafkaproto.Offset(later[0].To), later[1:]
	}
	p.metadata = later.Encode()
	f := testFile()
	f.groups = []groupState{{id: finished.GroupPrefix + "orders", positions: []position{p}}}
	return f
}

// A restored position finishes only restored records, and only those that were finished before the earlier backup.
func TestRestoredProgressHidesNoDeadLetter(t *testing.T) {
	old, err := testFile().image()
	if err != nil {
		t.Fatal(err)
	}
	rapid.Check(t, func(t *rapid.T) {
		l := &deadLetters{epochs: []bucket.Epoch{{}}, done: make(map[int]bool)}
		l.step(t)
		src := &source{old: old, earlier: new(file)}
		if rapid.Bool().Draw(t, "redriven before the earlier backup") {
			src.earlier = l.redrive(t)
		}
		safe := maps.Clone(l.done)
		l.step(t)
		src.file = l.redrive(t)
		l.step(t)
		end := rapid.IntRange(0, len(l.records)).Draw(t, "uploaded")
		topics := []meta.RestoredTopic{{Name: "orders", Seeds: []meta.Seed{{End: kafkaproto.Offset(end)}}}}
		groups, _ := restoredPositions(src, contents{orders: {0: &stored{epochs: l.epochs}}}, topics, nil)
		p := groups[0].positions[0]
		later, err := finished.Decode(p.metadata)
		for offset := range l.written + 1 {
			hidden := offset < int(p.offset) || later.Has(int64(offset))
			if err != nil || p.Topic != orders || hidden && (offset >= end || !safe[l.records[offset]]) {
				t.Fatalf("%+v and %v hide offset %d of %v, %v", p, later, offset, l.records[:end], err)
			}
		}
	})
}
