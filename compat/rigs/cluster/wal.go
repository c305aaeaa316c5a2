package cluster

import (
	"path/filepath"
	"slices"
)

// WALDirOf returns the place for the write-ahead log of the broker with a data directory. A bubble has a second disk there.
func WALDirOf(dataDir string) string { return filepath.Join(filepath.Dir(dataDir), "wal-volume") }

// WALDir is the broker's sluice.wal.dir after SeparateWAL.
func (b *Broker) WALDir() string { return WALDirOf(b.DataDir()) }

// SeparateWAL sets or removes sluice.wal.dir for the next starts.
func (b *Broker) SeparateWAL(on bool) {
	b.OverrideIf(on, "sluice.wal.dir="+b.WALDir())
}

// OverrideIf adds or removes a setting, as key=value, for the next starts.
func (b *Broker) OverrideIf(on bool, setting string) {
	b.options.Overrides = slices.DeleteFunc(slices.Clone(b.options.Overrides), func(o string) bool { return o == setting })
	if on {
		b.options.Overrides = append(b.options.Overrides, setting)
	}
}
