package engine

import (
	"testing"
	"time"
)

// The leader hangs while it ships a snapshot. Its successor needs the receiver for a majority.
func TestSnapshotOfANewLeaderReplacesAHungTransfer(t *testing.T) {
	onThree(t, func(t *testing.T, f *fabric, p *Partition) {
		f.isolate(3, true)
		mustCommit(t, p, "missed")
		if err := p.Roll(); err != nil {
			t.Fatal(err)
		}
		if err := f.at(2).Roll(); err != nil {
			t.Fatal(err)
		}
		mustCommit(t, p, "kept")
		if _, err := p.DeleteRecords(2); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Minute) // retention removes the first segment

		receiver := f.brokers[2]
		f.brokers[0].hung.Store(true)
		f.isolate(3, false)
		time.Sleep(time.Minute)
		if n := receiver.streams.Load(); n != 1 {
			t.Fatalf("the repeated announcements of one leader began %d transfers", n)
		}

		f.isolate(1, true)
		f.brokers[1].engine.BrokerDown(1)
		receiver.engine.BrokerDown(1)
		time.Sleep(5 * time.Second)
		if got, want := f.at(3).LogEnd(), p.LogEnd(); got != want || receiver.streams.Load() != 2 {
			t.Fatalf("after %d transfers the replica ends at %d, want %d", receiver.streams.Load(), got, want)
		}
		mustCommit(t, f.at(2), "next")
	})
}
