package headroom

// Priority says how much of the disk reserve a batch may use.
type Priority int8

// A leader accepts a batch down to the floor of its priority, and a follower writes it down to half of that floor. The
// difference is for the batches that the leader has accepted before it learns that the follower is full.
const (
	// Records leaves the whole reserve free.
	Records Priority = iota
	// DeadLetters leaves a quarter of it free. Acked retention waits for dead letters.
	DeadLetters
	// Internal may use all of it. It is for internal topics, and for markers, because uploads and compaction stop at
	// an open transaction.
	Internal
)

// Floor returns the free space below which a leader rejects a batch.
func (p Priority) Floor(reserve int64) int64 {
	switch p {
	case Records:
		return reserve
	case DeadLetters:
		return reserve / 4
	default:
		return 0
	}
}
