package segment

import (
	"errors"
	"fmt"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
)

// A call on a removed segment that a reader still holds succeeds or returns ErrGone, whichever files are open. It
// reports no corruption and leaves no file.
func TestCallsOnRemovedSegment(t *testing.T) {
	calls := map[string]func(*sample, *Segment) error{
		"read":        (*sample).readAll,
		"read each":   (*sample).readEach,
		"Lookup":      func(x *sample, s *Segment) error { _, err := s.Lookup(x.last()); return err },
		"FindTime":    func(_ *sample, s *Segment) error { _, _, _, err := s.FindTime(1070, 0); return err },
		"LookupIndex": func(_ *sample, s *Segment) error { _, _, err := s.LookupIndex(7); return err },
		"ReadAt":      func(_ *sample, s *Segment) error { _, err := s.ReadAt(make([]byte, 8), 0); return err },
		"ReadBatch":   func(_ *sample, s *Segment) error { _, err := s.ReadBatch(0, nil); return err },
		"ScanFrom": func(_ *sample, s *Segment) error {
			_, err := s.ScanFrom(0, func(batch.Batch, int64) error { return nil })
			return err
		},
		"Verify":     func(_ *sample, s *Segment) error { return s.Verify(func(int) error { return nil }) },
		"Aborted":    func(_ *sample, s *Segment) error { _, err := s.Aborted(); return err },
		"SetAborted": func(x *sample, s *Segment) error { return s.SetAborted(x.txns) },
		"SyncAll":    func(_ *sample, s *Segment) error { return s.SyncAll() },
	}
	for name, call := range calls {
		for _, logOpen := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", log open ", logOpen), func(t *testing.T) {
				x := makeSample(t, true)
				s, err := Open(x.fs, "/", 0, x.o, true)
				if err != nil || !s.Acquire() {
					t.Fatal(err)
				}
				defer s.Release()
				if !logOpen {
					s.files.drop(&s.log)
				} else if _, err := s.enter(); err != nil {
					t.Fatal(err)
				} else {
					defer s.leave()
				}
				if err := errors.Join(s.Delete(), s.Remove()); err != nil {
					t.Fatal(err)
				}
				err = call(x, s)
				if err != nil && !errors.Is(err, ErrGone) || kafkaproto.IsCorrupt(err) || name == "Aborted" && err == nil {
					t.Errorf("got %v, want %v", err, ErrGone)
				}
				for file := range x.content(t) {
					t.Errorf("%s is left", file)
				}
			})
		}
	}
}
