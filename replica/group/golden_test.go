package group

import (
	"bytes"
	"fmt"
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
	"github.com/sluicelog/sluice/replica/transport"
)

// wantGolden compares text with a file that release 0.13 produced.
func wantGolden(t *testing.T, name, got string) {
	t.Helper()
	want, err := os.ReadFile(path.Join("testdata/level13", name))
	if err != nil || got != string(want) {
		t.Errorf("%s differs, which needs a new feature level (docs/contributing/format-changes.md): %v\n%s", name, err, got)
	}
}

// TestGoldenReplication pins the messages and the journal of elections, appends, a log start, each kind of
// configuration change, a leadership transfer and a snapshot.
func TestGoldenReplication(t *testing.T) {
	const addVoter, remove, update, addLearner = 0, 1, 2, 3 // as they are stored

	w := newWorld(t, 1, 4)
	defer w.close()
	var messages strings.Builder
	seen := map[string]bool{}
	w.trace = func(m transport.Message) {
		var b transport.Bundle
		b.Add(m)
		encoded, _ := b.Append(nil)
		if !seen[string(encoded)] {
			seen[string(encoded)] = true
			fmt.Fprintf(&messages, "%v %x\n", m.Raft.Type, encoded)
		}
	}

	one, two, lagging := w.member(1), w.member(2), w.member(3)
	w.must(one.group.Campaign())
	w.run(one)
	w.propose(one)
	w.run(one)
	w.must(one.group.ProposeLogStart(1))
	w.run(one)
	w.reconfigure(one, update, 1)
	w.reconfigure(one, addLearner, 3, 4)
	w.reconfigure(one, addVoter, 3)
	w.reconfigure(one, remove, 4)

	w.isolate(3)
	w.propose(one)
	w.run(one)
	one.group.TransferLeader(2)
	w.run(one)
	w.isolate()
	w.must(lagging.group.StepSnapshot(w.snapshotFor(two, lagging)))
	w.run(two)

	wantGolden(t, "messages.txt", messages.String())
	wantGolden(t, "journals.txt", w.dumpJournal(one)+w.dumpJournal(lagging))
}

// dumpJournal returns a member's journal files in hexadecimal, without the zeros that follow their records.
func (w *world) dumpJournal(m *member) string {
	const dir = "/data/journal"
	files, err := m.fs.ReadDir(dir)
	w.must(err)

	var dump strings.Builder
	for _, file := range files {
		data, err := vfs.ReadFile(m.fs, path.Join(dir, file.Name()), 1<<30)
		w.must(err)
		fmt.Fprintf(&dump, "replica %d, %s\n", m.id, file.Name())
		for line := range slices.Chunk(bytes.TrimRight(data, "\x00"), 48) {
			fmt.Fprintf(&dump, "%x\n", line)
		}
	}
	return dump.String()
}

// TestGoldenAppendSizes pins how many entries share a message, which depends on their encoded size. The first message
// begins with the leader's empty entry. Each log start is smaller than a batch's entry, and so moves the limit.
func TestGoldenAppendSizes(t *testing.T) {
	var got strings.Builder
	for _, synced := range []bool{false, true} {
		for starts := range 14 {
			fmt.Fprintf(&got, "synced %t, %d log starts: %v\n", synced, starts, appendSizes(t, starts, synced))
		}
	}
	wantGolden(t, "append_sizes.txt", got.String())
}

// appendSizes returns the number of entries in each append to a follower that missed the start of a term. Raft reads
// them from the log if the leader has synced them, and otherwise from its memory.
func appendSizes(t *testing.T, starts int, synced bool) (sizes []int) {
	w := newWorld(t, 1, 3)
	defer w.close()
	leader := w.member(1)
	w.isolate(3)
	w.must(leader.group.Campaign())
	for !leader.group.Role().Leading {
		w.exchange()
	}

	for i := range starts {
		w.must(leader.group.ProposeLogStart(kafkaproto.Offset(i + 1)))
	}
	for range 700 {
		_, err := leader.group.Propose(makeBatch("value"), nil, store.AppendOptions{NowMs: 1})
		w.must(err)
	}
	w.isolate(1)
	w.exchange(w.member(2))
	if synced {
		w.exchange()
	}

	w.trace = func(m transport.Message) {
		if len(m.Raft.Entries) > 0 {
			sizes = append(sizes, len(m.Raft.Entries))
		}
	}
	w.isolate(2)
	leader.group.Tick()
	for range 3 {
		w.exchange(w.member(3))
	}
	return sizes
}
