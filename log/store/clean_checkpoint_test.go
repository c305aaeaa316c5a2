package store

import (
	"fmt"
	"math/rand/v2"
	"path"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/internal/cleaner"
	"github.com/sluicelog/sluice/log/vfs"
)

// The checkpoint outlives a partition's directory, so it can describe a log that a less compacted copy has replaced.
func TestStaleCleanerCheckpoint(t *testing.T) {
	for seed := range uint64(40) {
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
			fsys, smallMap := vfs.Memory(), seed%2 == 1
			c := &compacted{t: t, rng: rand.New(rand.NewPCG(seed, 3)), clk: clock.NewManual(testStart), keys: 40}
			c.open(fsys)
			c.write(60)
			checkpoint := fmt.Sprintf("0\n1\n%s %d %d\n", c.l.tp.Topic, c.l.tp.Partition, 1+c.rng.IntN(len(c.all)))
			closeStore(t, c.s)
			if err := vfs.WriteFileAtomic(fsys, path.Join(c.s.o.Dir, "cleaner-offset-checkpoint"), []byte(checkpoint)); err != nil {
				t.Fatal(err)
			}
			c.open(fsys)
			defer closeStore(t, c.s)
			if smallMap {
				c.s.SetCleaner(CleanerOptions{Enabled: true, DedupeBytes: 20 * cleaner.SlotBytes})
			}
			c.key = "other"
			c.write(20)
			for range 2 { // The tombstones get their horizon, and then expire.
				for c.s.cleaner.CleanFilthiest() {
					c.requireNewestValues()
				}
				c.clk.Advance(2 * time.Hour)
			}
			if !smallMap {
				c.check(firstDirty(c.l), true)
			}
		})
	}
}

// requireNewestValues compares the table that a consumer builds with the one that was written.
func (c *compacted) requireNewestValues() {
	c.t.Helper()
	got, want := map[string]string{}, map[string]string{}
	for _, r := range readAll(c.t, c.l, 0) {
		got[r.key] = r.val
	}
	for _, r := range c.all {
		want[r.key] = r.val
	}
	for key, value := range want {
		if got[key] != value {
			c.t.Fatalf("key %s has the value %q, want %q", key, got[key], value)
		}
	}
}

// firstDirty returns the offset up to which the checkpoint says that a log is cleaned.
func firstDirty(l *Log) kafkaproto.Offset {
	text := must(vfs.ReadFile(l.store.o.FS, path.Join(l.store.o.Dir, "cleaner-offset-checkpoint"), 1<<20))
	_, rest, _ := strings.Cut(string(text), fmt.Sprintf("\n%s %d ", l.tp.Topic, l.tp.Partition))
	offset, _, _ := strings.Cut(rest, "\n")
	return kafkaproto.Offset(must(strconv.ParseInt(offset, 10, 64)))
}
