package store

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/log/internal/wal"
	"github.com/sluicelog/sluice/log/vfs"
)

// loseRounds commits n records of the given size, of which a power loss then leaves only the copies in the write-ahead log.
func (r *walRig) loseRounds(n, size int) []string {
	l := r.strict(1)
	records := slices.Repeat([]string{strings.Repeat("x", size)}, n)
	r.write(l, records...)
	r.loseSegment(l)
	return records
}

// startOnFullDisk opens and closes the store while another program has taken all free space.
func (r *walRig) startOnFullDisk() error {
	full := vfs.Inject(r.disk)
	full.SetBudget(0)
	o := testOptions(r.t, full, r.clk)
	o.Manual, o.Random = true, nil

	s, err := Open(o)
	if err != nil {
		return err
	}
	return s.Close()
}

// A replay on a full disk may take the unused space of the write-ahead log and the ballast, and no more (G19).
func TestReplayOnFullDisk(t *testing.T) {
	const rounds, size = 3, 10 << 10

	for _, c := range []struct {
		name    string
		ballast int // if set, the log has no unused space
		starts  bool
	}{
		{name: "within the unused space", starts: true},
		{name: "within the ballast", ballast: 32 << 10, starts: true},
		{name: "beyond both", ballast: 16 << 10},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := newWALRig(t, 1)
			records := r.loseRounds(rounds, size)
			if c.ballast > 0 {
				noError(t, wal.Shrink(r.disk, "/data/wal", r.o.Gate))
				noError(t, vfs.WriteFileAtomic(r.disk, "/data/"+ballastFile, make([]byte, c.ballast)))
			}

			err := r.startOnFullDisk()
			if (c.starts && err != nil) || (!c.starts && !vfs.IsNoSpace(err)) {
				t.Fatalf("the start returned %v", err)
			}

			r.disk = r.disk.Crash(vfs.PowerCrash)
			r.start()
			wantValues(t, readAll(t, r.strict(1), 0), 0, records)
		})
	}
}

func TestStartOnFullDiskWithoutJournalReserve(t *testing.T) {
	r := newWALRig(t, 1)
	r.crash(vfs.KillCrash)
	noError(t, r.disk.Remove("/data/journal/reserve"))
	noError(t, vfs.WriteFileAtomic(r.disk, "/data/"+ballastFile, make([]byte, ballastStep)))

	noError(t, r.startOnFullDisk())
}

func TestReplayOnFullDiskKeepsCorruptWAL(t *testing.T) {
	const name = "/data/wal/0.redo"

	r := newWALRig(t, 1)
	l := r.strict(1)
	r.write(l, "first", "lost", "last")
	r.loseSegment(l)
	corrupt := bytes.ReplaceAll(must(vfs.ReadFile(r.disk, name, 1<<20)), []byte("lost"), []byte("l0st"))
	noError(t, vfs.WriteFileAtomic(r.disk, name, corrupt))
	noError(t, r.disk.Remove("/data/wal/1.redo"))

	if err := r.startOnFullDisk(); !vfs.IsNoSpace(err) {
		t.Fatalf("the start returned %v", err)
	}
	if !bytes.Equal(must(vfs.ReadFile(r.disk, name, 1<<20)), corrupt) {
		t.Error("the corrupt file has changed")
	}
}
