package site

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/restore"
)

// Store is a directory for object storage that a test can make unavailable.
type Store struct {
	t         testing.TB
	dir, link string
}

// NewStore returns an empty, available store.
func NewStore(t testing.TB) *Store {
	s := &Store{t: t, dir: t.TempDir(), link: filepath.Join(t.TempDir(), "store")}
	s.Heal()
	return s
}

// Settings attach brokers to the store, and make uploads, backups and deletions happen within seconds.
func (s *Store) Settings() []string {
	return []string{
		"sluice.remote.url=file://" + s.link, "sluice.remote.owner.interval.ms=500",
		"sluice.remote.upload.interval.ms=1000", "sluice.remote.delete.delay.ms=3000",
	}
}

// Path returns the file or directory of a key or a prefix.
func (s *Store) Path(key string) string { return filepath.Join(s.dir, key) }

// Fail makes every request fail until Heal.
func (s *Store) Fail() { s.pointAt(os.DevNull) }

// Heal makes the store available.
func (s *Store) Heal() { s.pointAt(s.dir) }

// pointAt replaces the link atomically, so that no request finds an object missing.
func (s *Store) pointAt(target string) {
	s.t.Helper()
	Must(s.t, errors.Join(os.Symlink(target, s.link+".new"), os.Rename(s.link+".new", s.link)))
}

// FreshPositions returns a test of successive plans: their positions must come from a backup after the call. The time of the
// positions cannot show that, because an open transaction holds it back.
func FreshPositions() func(restore.Report) bool {
	since, first := time.Now().UnixMilli(), int64(math.MaxInt64)
	return func(plan restore.Report) bool {
		if plan.Backup.TimeMs > since {
			first = min(first, plan.Backup.Sequence)
		}
		return plan.Positions.Sequence >= first
	}
}

// AwaitBackup waits until a restore to this site would use metadata and group positions from after the call, and check
// accepts each of its partitions.
func (s *Site) AwaitBackup(check func(restore.Partition) error) {
	s.T.Helper()
	fresh := FreshPositions()
	s.Eventually(func() (err error) {
		var plan restore.Report
		r := s.Try("cluster restore --dry-run -o json")
		if err = errors.Join(r.Err(), json.Unmarshal([]byte(r.Stdout), &plan)); err != nil {
			return err
		}
		if !fresh(plan) {
			return fmt.Errorf("the positions are from %+v, want some from a backup after the call", plan.Positions)
		}
		for _, p := range plan.Partitions {
			err = errors.Join(err, check(p))
		}
		return err
	})
}
