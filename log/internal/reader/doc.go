// Package reader reads a partition by offset, time and key, and lists its aborted transactions. It works on the
// sources of package segments, takes no lock of the writer and changes nothing.
//
// The caller acts on these errors:
//
//	segment.ErrGone              the list changed during the read; repeat it
//	*segments.AbortedListError   rebuild the list, and repeat the read
//	*segment.PendingError        repeat the read after the notification
//	segment.ErrUnavailable       a remote source failed; the replica is intact
//	corruption                   a local segment is corrupt
package reader
