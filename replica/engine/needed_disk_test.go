package engine

import (
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
)

func TestOnlyAWrittenLogIsInUse(t *testing.T) {
	const day = 24 * time.Hour
	use, previous := logUse{end: 7}, time.Duration(0)
	for _, look := range []struct {
		why  string
		at   time.Duration
		end  kafkaproto.Offset
		want bool
	}{
		{why: "its records are from before the start", at: time.Second, end: 7},
		{why: "it is written", at: 6 * time.Second, end: 8, want: true},
		{why: "it was written lately", at: inUseFor, end: 8, want: true},
		{why: "it has become idle", at: inUseFor + 6*time.Second, end: 8},
		{why: "it was written at some time of a day", at: day, end: 9, want: true},
		{why: "that write was not recent", at: day + neededDiskEvery, end: 9},
	} {
		if got := use.look(look.end, previous, look.at); got != look.want {
			t.Errorf("%s: in use is %v", look.why, got)
		}
		previous = look.at
	}
}
