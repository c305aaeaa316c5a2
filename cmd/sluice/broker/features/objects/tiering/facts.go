package tiering

import (
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/gate"
)

// settings are the topic's and the broker's settings that steer a partition's uploads.
type settings struct {
	enabled, paused, deleteOnDisable, compact bool

	objectBytes      int64         // the size of a full data object
	mergeSpan        time.Duration // the longest time that a merged object covers
	maxCompactionLag time.Duration // 0: no bound
	interval         time.Duration // the longest wait of a record for its upload
	deleteDelay      time.Duration
}

// facts are the machine's view of a partition at one moment.
type facts struct {
	gate *gate.Gate
	tp   kafkaproto.TopicPartition
	settings
	now   time.Duration // monotonic
	nowMs int64
	owned bool // the cluster may write to the prefix
	level feature.Level

	committed bucket.Pointer
	// logEnd is read after committed. Records below decided are committed, and so is the outcome of their transactions.
	logStart, localStart, decided, highWatermark, logEnd kafkaproto.Offset
	epochAt                                              func(kafkaproto.Offset) kafkaproto.LeaderEpoch
	// held counts the offsets before logStart whose objects a restore may still need.
	held kafkaproto.Offset
	// aged is zero unless the machine has garbage of earlier terms.
	aged Aged
	// pinned is true while a restore reads the topic's objects (T16).
	pinned bool

	// pendingBytes are decided and not uploaded, and undecidedBytes follow them.
	localBytes, pendingBytes, undecidedBytes int64
	// These report that local retention or a low disk, or else a compaction that cannot be put off, waits for an upload.
	evictionWaits, cleanerWaits bool
}

// active reports whether the bucket holds, or is to hold, anything for the partition.
func (f *facts) active() bool {
	return f.enabled || f.deleteOnDisable || f.committed != bucket.Pointer{}
}

// keptStart is the log start for the next manifest.
func (f *facts) keptStart() kafkaproto.Offset { return f.logStart - f.held }

// copying reports whether records may be uploaded.
func (f *facts) copying() bool { return f.enabled && !f.paused }

// allLocal reports whether this replica holds the whole log.
func (f *facts) allLocal() bool { return f.localStart <= f.logStart }

// state is the state of the next manifest.
func (f *facts) state() bucket.State {
	switch {
	case !f.enabled && (f.deleteOnDisable || f.committed.State == bucket.Off):
		return bucket.Off
	case f.conflicts():
		return bucket.Tiered
	case f.compact && f.committed.State == bucket.Tiered: // it was disabled and made compacted before that took effect
		return bucket.Off
	case f.compact, !f.enabled && f.committed.State != bucket.Tiered:
		return bucket.Backup
	}
	return bucket.Tiered
}

// rebuildable reports whether the objects hold uncompacted records that the partition relies on. Any copy of a range of
// offsets can then replace any other.
func (f *facts) rebuildable() bool {
	return f.state() == bucket.Tiered && f.committed.State == bucket.Tiered
}

// conflicts reports a compacted topic with records that may be only in the bucket, and that nobody has given up.
func (f *facts) conflicts() bool {
	return f.compact && f.committed.State == bucket.Tiered && !f.deleteOnDisable && f.committed.End > f.logStart
}

// abandons reports whether the user has given up the objects of the committed pointer.
func (f *facts) abandons() bool {
	return !f.enabled && f.deleteOnDisable && f.committed.State != bucket.Off
}

// frozen reports whether cleaning is stopped for the first manifest of a backup.
func (f *facts) frozen() bool { return f.committed == freeze }

// unprotected reports whether the cleaner may have passed the uploaded end, so that a backup has to start over.
func (f *facts) unprotected() bool {
	return f.committed.State == bucket.Stale || f.compact && f.committed.State == bucket.Off
}

// freeze is the pointer that stops all cleaning.
var freeze = bucket.Pointer{State: bucket.Backup, MaxTimestamp: -1}
