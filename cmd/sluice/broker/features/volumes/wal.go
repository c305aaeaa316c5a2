package volumes

import "github.com/sluicelog/sluice/cmd/sluice/calls"

// WAL describes sluice.wal.dir. It returns nil if that is not set, or if m is nil.
func (m *Monitor) WAL() *calls.WALDir {
	if m == nil || m.walDir == "" {
		return nil
	}

	dir := &calls.WALDir{Path: m.walDir, SizeBytes: m.env.Store.WALStats().Size, TotalBytes: -1, FreeBytes: -1}
	if v := m.last.Load().wal; v != nil {
		dir.TotalBytes = v.size
		dir.FreeBytes = v.free
	}
	return dir
}
