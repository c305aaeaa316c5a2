//go:build synctests

package combination

import (
	"fmt"
	"path"
	"strings"
)

const (
	// plannedEarlier is how many prefixes a seed plans with an earlier backup, and restoredEarlier how many it restores.
	plannedEarlier, restoredEarlier = 30, 2
	// maxBackupsBack spans more than the delete delay, so that some of those backups are incomplete.
	maxBackupsBack = 12
)

// restoreFlags selects the backup of a copy.
func (c bucketCopy) restoreFlags() string {
	if c.backup == "" {
		return ""
	}
	return " --backup " + c.backup
}

// backupsIn returns the sequences of the backups that have the subjects, oldest first.
func (r *recording) backupsIn(c bucketCopy) (sequences []string) {
	for _, change := range r.changes[r.checkpoints[0].changes:c.late] {
		if path.Dir(change.Key) == backupsFolder && !change.Deleted {
			digits, _, _ := strings.Cut(path.Base(change.Key), "-")
			sequences = append(sequences, strings.TrimLeft(digits, "0"))
		}
	}
	return sequences
}

// planEarlier plans some prefixes with an earlier backup, which must keep every record of the newest one. It returns the
// copies in which that brings deleted records back.
func (r *recording) planEarlier(prefixes []bucketCopy) (undoing []bucketCopy) {
	var found []violation
	for _, c := range shuffled(r.rng, prefixes)[:min(len(prefixes), plannedEarlier)] {
		backups := r.backupsIn(c)
		if len(backups) < 2 {
			continue
		}
		newest, _ := r.dryRun(c) // planPrefixes has checked it.

		c.backup = backups[len(backups)-2-r.rng.IntN(min(len(backups)-1, maxBackupsBack))]
		earlier, refusal := r.dryRun(c)
		if refusal != nil {
			found = append(found, violation{stuck, fmt.Sprintf("an intact bucket is refused: %s: %v", r.describe(c), refusal)})
			continue
		}

		undoes := false
		for p, want := range newest {
			got := earlier[p]
			if want.Start < want.End && (got.Start > want.Start || got.End != want.End) {
				found = append(found, violation{missing, fmt.Sprintf("%s has offsets %d to %d, and %d to %d with the newest backup: %s",
					p, got.Start, got.End, want.Start, want.End, r.describe(c))})
			}
			undoes = undoes || got.Start < min(want.Start, got.End)
		}
		if undoes {
			undoing = append(undoing, c)
		}
	}

	r.log("%d earlier backups bring deleted records back", len(undoing))
	if len(undoing) == 0 {
		r.T.Error("no earlier backup brings a deleted record back")
	}
	r.report(found...)
	return undoing
}
