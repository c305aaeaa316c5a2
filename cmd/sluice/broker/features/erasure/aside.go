package erasure

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"

	"github.com/sluicelog/sluice/kafkaproto/ask"
)

// A recovery keeps bytes that are no valid segment (log/FORMAT.md). No search can prove that they lack a value,
// because a torn batch may be compressed, so each such file is a finding (E1).

const removeIt = "a recovery set it aside, and it cannot be searched; remove it when you no longer need it"

const removeWAL = removeIt + "; it can have records of any topic"

// isSetAside reports whether a file of a partition's directory is a truncated tail, or an unfinished copy of one.
func isSetAside(name string) bool { return strings.Contains(name, ".cut") }

func (p *page) reportSetAside(partition int32, dir, name string) {
	if strings.HasSuffix(dir, deletedDirSuffix) {
		p.add(ask.Finding{Partition: partition, Key: -1, Place: "deleted segment", WithinMs: p.settings.FileDeleteDelay.Milliseconds()})
		return
	}
	p.add(needsAction(partition, "file "+path.Join(dir, name), removeIt))
}

// reportKeptWAL covers the entries of the write-ahead log that a replay could not write.
func (p *page) reportKeptWAL(partition int32) {
	const kept = "wal-kept"
	for _, name := range p.list(partition, path.Join(p.env.Dir, kept)) {
		if strings.HasPrefix(name, fmt.Sprintf("%s.%d.", p.Topic, partition)) {
			p.doubt(partition, "directory "+path.Join(kept, name), "it waits for the replica; see sluice docs operate/recover")
		}
	}
	if partition != 0 { // A corrupt log may have entries of any partition, and is reported once.
		return
	}

	isCorruptWAL := func(name string) bool {
		return strings.HasPrefix(name, "wal-0.") && strings.HasSuffix(name, "-corrupt")
	}
	for _, name := range p.list(partition, p.env.Dir) {
		if isCorruptWAL(name) {
			p.add(needsAction(partition, "directory "+name, removeWAL))
		}
	}
	if dir := p.env.Config.Broker().WALDir; dir != "" {
		for _, name := range p.list(partition, dir) {
			if isCorruptWAL(name) {
				p.add(needsAction(partition, "directory "+name+" in sluice.wal.dir", removeWAL))
			}
		}
	}
}

// list returns the names in a directory that need not exist.
func (p *page) list(partition int32, dir string) []string {
	entries, err := p.env.FS.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		p.doubt(partition, "directory "+path.Base(dir), err.Error())
	}
	names := make([]string, len(entries))
	for i, entry := range entries {
		names[i] = entry.Name()
	}
	return names
}
