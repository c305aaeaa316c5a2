package reassign

import (
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/internal/service/cluster"
	"github.com/sluicelog/sluice/cmd/sluice/internal/service/logdirs"
)

// Progress is a reassignment that is running.
type Progress struct {
	Move
	// CopiedBytes is the part of CopyBytes that the new replicas have.
	CopiedBytes int64
}

// Running returns the reassignments of a view. Their sizes come from dirs.
func Running(v *cluster.View, dirs []logdirs.Dir) (all []Progress) {
	type replica struct {
		cluster.Name
		broker int32
	}
	sizes := map[replica]int64{}
	for _, d := range dirs {
		for _, r := range d.Replicas {
			sizes[replica{cluster.Name{Topic: r.Topic, Number: r.Partition}, d.Broker}] = r.SizeBytes
		}
	}
	for _, p := range v.Where((*cluster.Partition).Moving) {
		m := Progress{Move: Move{Topic: p.Topic, Partition: p.Number, From: p.Original(), To: p.Target(), CopyBytes: -1}}
		if whole, known := sizes[replica{p.Name, p.Leader}]; known {
			m.CopyBytes = whole * int64(len(m.Added()))
			for _, id := range m.Added() {
				if slices.Contains(p.InSync, id) {
					m.CopiedBytes += whole
				} else {
					m.CopiedBytes += min(sizes[replica{p.Name, id}], whole)
				}
			}
		}
		all = append(all, m)
	}
	return all
}
