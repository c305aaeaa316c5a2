package volume

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"
)

const cachedBlocks = 8

func newCachedDevice(t *testing.T) *deviceFile {
	d := &deviceFile{}
	if err := d.allocate(Options{Bytes: cachedBlocks * deviceBlock, Volatile: true}); err != nil {
		t.Fatal(err)
	}
	return d
}

func fill(t *testing.T, d *deviceFile, value byte) {
	if _, errno := d.Write(t.Context(), nil, bytes.Repeat([]byte{value}, int(d.size)), 0); errno != 0 {
		t.Fatal(errno)
	}
}

// sectors counts the sectors by their value, and fails the test on a torn one.
func sectors(t *testing.T, d *deviceFile) map[byte]int {
	counts := map[byte]int{}
	sector := make([]byte, sectorBytes)
	for at := int64(0); at < d.size; at += sectorBytes {
		d.blocks.read(sector, at)
		if bytes.Count(sector, sector[:1]) != sectorBytes {
			t.Fatalf("the sector at %d is torn", at)
		}
		counts[sector[0]]++
	}
	return counts
}

func TestPowerLossKeepsOnlyWhatWasFlushed(t *testing.T) {
	const discarded, flushed, first, second, late = 0, 1, 2, 3, 4
	for kept, want := range map[float64][]byte{0: {flushed}, 0.4: {flushed, first, discarded, second}, 1: {second}} {
		d := newCachedDevice(t)
		fill(t, d, flushed)
		d.cache.flush()
		fill(t, d, first)
		if errno := d.Allocate(t.Context(), nil, 0, uint64(d.size), 0); errno != 0 {
			t.Fatal(errno)
		}
		fill(t, d, second)

		d.cache.cut(Loss{Kept: kept, Seed: 1})
		d.cache.release()
		fill(t, d, late)
		d.cache.flush()
		d.cache.restore()

		got := sectors(t, d)
		for _, value := range want {
			if got[value] == 0 || len(got) != len(want) {
				t.Errorf("kept %v: the sectors have the values %v, want each of %v", kept, got, want)
			}
		}
	}
}

func TestFlushDuringAPowerLossDoesNotReturn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newCachedDevice(t)
		fill(t, d, 1)
		returned := make(chan struct{})
		go func() {
			defer close(returned)
			d.cache.flush()
		}()
		synctest.Wait()

		d.cache.cut(Loss{})
		select {
		case <-returned:
			t.Error("the flush returned")
		case <-time.After(time.Hour):
		}

		d.cache.release()
		<-returned
		d.cache.restore()
		if got := sectors(t, d); got[1] > 0 {
			t.Errorf("the sectors have the values %v", got)
		}
	})
}
