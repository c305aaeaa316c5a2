package vfs

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"syscall"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
)

func TestOnlyLastingMediaErrorsAreCorruption(t *testing.T) {
	others := []error{syscall.ENOMEM, syscall.EMFILE, syscall.ETIMEDOUT, syscall.ENOLINK, syscall.ESTALE, io.EOF}
	for i, cause := range append(others, mediaErrors...) {
		for failures := 1; failures <= readAttempts; failures++ {
			left := failures
			_, err := readConfirmed(func(p []byte, _ int64) (int, error) {
				if left--; left >= 0 {
					return 0, pathError("read", "f", cause)
				}
				return len(p), nil
			}, make([]byte, 1), 0)
			media := i >= len(others)
			lasting := media && failures == readAttempts
			if IsUnreadable(err) != lasting || kafkaproto.IsCorrupt(err) != lasting || errors.Is(err, cause) != (lasting || !media) {
				t.Errorf("%d times %v: got %v", failures, cause, err)
			}
		}
	}
}

func TestSkippingReaderLosesOnlyBadPages(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		disk, size := PowerLoss(1), 1+rng.Int64N(6*pageSize)
		want := bytes.Repeat([]byte{7}, int(size))
		if err := WriteFileAtomic(disk, "/f", want); err != nil {
			t.Fatal(err)
		}
		for range rng.IntN(3) {
			pos := rng.Int64N(size)
			if err := AddBadSector(disk, "/f", pos); err != nil {
				t.Fatal(err)
			}
			clear(want[pos-pos%pageSize : min(size, pos-pos%pageSize+pageSize)])
		}
		f, err := Open(disk.Crash(PowerCrash), "/f")
		if err != nil {
			t.Fatal(err)
		}
		r := SkipUnreadable(f, size)
		for range 5 {
			off := rng.Int64N(size)
			got := make([]byte, 1+rng.Int64N(size))
			n, err := r.ReadAt(got, off)
			part := want[off:min(size, off+int64(len(got)))]
			if !bytes.Equal(got[:n], part) || (err != nil) != (len(part) < len(got)) {
				t.Fatalf("read of %d bytes at %d of %d: %d, %v", len(got), off, size, n, err)
			}
			if err := r.Unreadable(off, off+int64(n)); IsUnreadable(err) != bytes.Contains(part, []byte{0}) {
				t.Fatalf("%d bytes at %d are reported as %v", n, off, err)
			}
		}
	}
}
