package vfs

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
)

func TestOnlyLastingMediaErrorsAreCorruption(t *testing.T) {
	others := []error{syscall.ENOMEM, syscall.EMFILE, syscall.ETIMEDOUT, syscall.ENOLINK, syscall.ESTALE, io.EOF}
	for i, cause := range append(others, mediaErrors...) {
		for failures := 1; failures <= len(retryPauses)+1; failures++ {
			left := failures
			_, err := readConfirmed(false, func(p []byte, _ int64) (int, error) {
				if left--; left >= 0 {
					return 0, pathError("read", "f", cause)
				}
				return len(p), nil
			}, make([]byte, 1), 0)
			media := i >= len(others)
			lasting := media && failures > len(retryPauses)
			if IsUnreadable(err) != lasting || kafkaproto.IsCorrupt(err) != lasting || errors.Is(err, cause) != (lasting || !media) {
				t.Errorf("%d times %v: got %v", failures, cause, err)
			}
		}
	}
}

// disconnected is a disk that fails every read until a time.
type disconnected struct{ until time.Time }

func (d disconnected) ReadAt(p []byte, _ int64) (int, error) {
	if time.Now().Before(d.until) {
		return 0, pathError("read", "f", syscall.EIO)
	}
	return len(p), nil
}

func TestBriefDisconnectIsNotCorruption(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r patientReader
		for _, outage := range []time.Duration{time.Millisecond, time.Second, 3 * time.Second} {
			if _, err := r.read(disconnected{time.Now().Add(outage)}, make([]byte, 1), 0); err != nil {
				t.Errorf("disconnected for %s: %v", outage, err)
			}
		}
		began := time.Now()
		for page := range int64(100) {
			if _, err := r.read(disconnected{began.Add(time.Hour)}, make([]byte, 1), page*pageSize); !IsUnreadable(err) {
				t.Fatalf("page %d: %v", page, err)
			}
		}
		if took := time.Since(began); took != 3*time.Second {
			t.Errorf("100 bad pages took %s, want 3s", took)
		}
	})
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
