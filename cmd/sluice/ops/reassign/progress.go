package reassign

import (
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/ops/cluster"
)

// Continuing adds to CopyBytes what a running reassignment of the partition has yet to copy to the move's brokers. From
// lists those brokers already, so Weighed does not count them.
func (m Move) Continuing(running []cluster.MoveProgress) Move {
	at := slices.IndexFunc(running, func(r cluster.MoveProgress) bool { return r.Name() == m.Name() })
	if at < 0 {
		return m
	}

	r := running[at]
	adding := r.Adding()
	for _, id := range adding {
		switch {
		case !slices.Contains(m.To, id) || !slices.Contains(m.From, id):
		case m.CopyBytes < 0 || r.BytesLeft < 0:
			m.CopyBytes = -1
		default:
			m.CopyBytes += r.BytesLeft / int64(len(adding))
		}
	}
	return m
}
