package store

import (
	"path"
	"slices"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/salvage"
	"github.com/sluicelog/sluice/log/vfs"
)

func TestCopyListsGapsAndSignsOfCompaction(t *testing.T) {
	const source = "topic1-0.0123456789abcdef0123456789abcdef-lost"
	record := func(offset kafkaproto.Offset) batch.Batch {
		b := values(1, "x")
		b.SetBaseOffset(offset)
		return b
	}
	filler := batch.Filler(5, 0)
	filler.SetLeaderEpoch(record(0).LeaderEpoch())

	type segments map[kafkaproto.Offset][]byte
	for name, c := range map[string]struct {
		segments segments
		gaps     []salvage.Range
		sparse   bool
	}{
		"no gap":                  {segments{0: record(0), 1: record(1)}, nil, false},
		"two gaps":                {segments{0: record(0), 3: record(3), 5: record(5)}, []salvage.Range{{Start: 1, End: 3}, {Start: 4, End: 5}}, false},
		"an emptied segment":      {segments{0: nil, 5: record(5)}, []salvage.Range{{Start: 0, End: 5}}, false},
		"a gap within a segment":  {segments{0: slices.Concat(record(0), record(2)), 5: record(5)}, []salvage.Range{{Start: 3, End: 5}}, true},
		"one at its start":        {segments{0: record(1), 2: record(2)}, nil, true},
		"a batch without records": {segments{0: record(0), 5: filler}, []salvage.Range{{Start: 1, End: 5}}, true},
	} {
		fsys, dir := vfs.Memory(), path.Join("/data", source)
		s := openStore(t, salvageOptions(t, fsys))
		noError(t, fsys.MkdirAll(dir, 0o755))
		for base, data := range c.segments {
			noError(t, vfs.WriteFileAtomic(fsys, path.Join(dir, segmentName(base)+".log"), data))
		}

		found := must(s.InspectOther(source, func(batch.Batch) {}))
		if len(found.Runs) != 1 || len(found.RunsBetweenGaps()) != len(c.gaps)+1 {
			t.Errorf("%s: the runs are %v, and %v between the gaps", name, found.Runs, found.RunsBetweenGaps())
		}
		if !slices.Equal(found.Gaps, c.gaps) || found.Sparse != c.sparse {
			t.Errorf("%s: the gaps are %v and sparse is %t, want %v and %t", name, found.Gaps, found.Sparse, c.gaps, c.sparse)
		}
		closeStore(t, s)
	}
}
