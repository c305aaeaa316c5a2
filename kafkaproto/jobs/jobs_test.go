package jobs

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
)

var errDisk = errors.New("disk error")

func TestQueueBacksOffUntilTheJobSucceeds(t *testing.T) {
	c := clock.NewManual(time.Unix(1, 0))
	tracker := NewTracker(c)
	queue := NewQueue(tracker)

	var attempts []int
	second := 0
	queue.Run(Job{Name: "a"}, func() error {
		attempts = append(attempts, second)
		if second < 1000 {
			return errDisk
		}
		return nil
	})
	for second = 1; second < 2000; second++ {
		c.Advance(time.Second)
		queue.Retry()
		lasting := slices.ContainsFunc(tracker.Failures(), func(f Failure) bool { return f.Lasting })
		if want := second >= 15 && second < 1111; lasting != want {
			t.Fatalf("after %d s, lasting is %t", second, lasting)
		}
	}

	if want := []int{0, 1, 3, 7, 15, 31, 63, 127, 255, 511, 811, 1111}; !slices.Equal(attempts, want) {
		t.Errorf("attempts at %v, want %v", attempts, want)
	}
}

func TestJobsThatEndWithoutASuccessAreDropped(t *testing.T) {
	c := clock.NewManual(time.Unix(1, 0))
	tracker := NewTracker(c)
	deleted := kafkaproto.TopicPartition{Topic: "deleted"}
	tracker.Report(Job{Name: "a", Partition: deleted}, errDisk)
	tracker.Report(Job{Name: "abandoned"}, errDisk)

	tracker.Forget(deleted)
	if all := tracker.Failures(); len(all) != 1 || all[0].Name != "abandoned" {
		t.Errorf("after a deletion: %v", all)
	}

	c.Advance(2 * abandonedAfter)
	if all := tracker.Failures(); len(all) > 0 {
		t.Errorf("without attempts: %v", all)
	}

	c.Advance(forgottenAfter)
	tracker.Failures()
	if len(tracker.streaks) > 0 {
		t.Errorf("after a day: %v", tracker.streaks)
	}
}
