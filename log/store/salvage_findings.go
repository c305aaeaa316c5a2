package store

import (
	"cmp"
	"encoding/json"
	"errors"
	"path"
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/salvage"
	"github.com/sluicelog/sluice/log/vfs"
)

const (
	findingsFile    = "findings.json"
	maxFindingsFile = 16 << 20
)

// findings are what a scan has learned from the journal and the indexes. A directory that a recovery sets aside loses
// that evidence, so it keeps the result.
type findings struct {
	// Rejected is a batch with a corrupt leader epoch, which must not outrank the recovered log.
	Rejected salvage.TermRange `json:"rejected,omitzero"`
	// Breaks are offsets whose records are missing. An offset gap that contains one is not from compaction.
	Breaks []kafkaproto.Offset `json:"breaks,omitempty"`
}

func findingsOf(c salvage.Copy) findings {
	f := findings{Rejected: c.Rejected}
	for _, r := range c.Runs[:max(len(c.Runs)-1, 0)] {
		f.Breaks = append(f.Breaks, r.End)
	}
	return f
}

// readFindings returns none if the file is missing, as in most directories, or unreadable.
func readFindings(fsys vfs.FS, dir string) (f findings) {
	data, err := vfs.ReadFile(fsys, path.Join(dir, findingsFile), maxFindingsFile)
	if err != nil || json.Unmarshal(data, &f) != nil {
		return findings{}
	}
	return f
}

// write adds the findings to those of a directory. A repeated recovery no longer sees the segments that have moved.
func (f findings) write(fsys vfs.FS, dir string) error {
	if f.Rejected.Term == 0 && len(f.Breaks) == 0 {
		return nil
	}
	earlier := readFindings(fsys, dir)
	f.Rejected = cmp.Or(f.Rejected, earlier.Rejected)
	f.Breaks = slices.Compact(slices.Sorted(slices.Values(slices.Concat(f.Breaks, earlier.Breaks))))
	data, err := json.Marshal(f)
	if err != nil {
		return err
	}
	return vfs.WriteFileAtomic(fsys, path.Join(dir, findingsFile), data)
}

func (f findings) breaksWithin(from, to kafkaproto.Offset) bool {
	return slices.ContainsFunc(f.Breaks, func(end kafkaproto.Offset) bool { return from <= end && end < to })
}

// restDir is the directory that receives the bytes which a recovery does not keep. It exists only if there are any.
type restDir struct {
	path     string
	findings findings
	created  bool
}

func newRestDir(dir string, keep keptRun) *restDir {
	r := &restDir{path: dir, findings: keep.findings}
	if keep.from != keep.to { // The kept records leave a gap too.
		r.findings.Breaks = append(slices.Clone(r.findings.Breaks), keep.to.offset-1)
	}
	if keep.from.segment < keep.to.segment { // keepPrefix may move the whole of their last segment.
		r.findings.Breaks = append(r.findings.Breaks, keep.to.segment-1)
	}
	return r
}

// create must precede each file of the directory.
func (r *restDir) create(fsys vfs.FS) error {
	if r.created {
		return nil
	}
	if err := errors.Join(fsys.MkdirAll(r.path, 0o755), fsys.SyncDir(path.Dir(r.path))); err != nil {
		return err
	}
	err := r.findings.write(fsys, r.path)
	r.created = err == nil
	return err
}
