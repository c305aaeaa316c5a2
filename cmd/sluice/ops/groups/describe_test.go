package groups

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A consumer that commits the offset after its last record stays before the marker of the previous transaction.
func TestBlockerIsReachedAcrossMarkers(t *testing.T) {
	for firstUnread, want := range map[int64]bool{7: false, 8: true} {
		l := Lag{Committed: 7, End: 20, BlockedBy: &Blocker{Offset: 8}}
		if !l.setAge([]*kgo.Record{{Offset: firstUnread}}, time.Now()) || l.BlockedBy.Reached != want {
			t.Errorf("first unread record at %d: %+v", firstUnread, l.BlockedBy)
		}
	}
}
