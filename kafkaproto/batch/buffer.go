package batch

import (
	"context"
	"math/bits"
	"sync"

	"github.com/sluicelog/sluice/kafkaproto/memory"
)

// Decompressed payloads live in buffers of a few size classes. Larger ones are made for the one use
// and left to the garbage collector, so that a single giant does not stay.
const (
	minClassBits = 14 // 16 KiB
	classStep    = 2  // each class is four times the one before
	classes      = 5  // up to 4 MiB
)

// buffer is a byte slice out of a pool. Its owner calls free once.
type buffer struct {
	b        []byte
	class    int // -1: not pooled
	reserved memory.Reservation
}

var buffers [classes]sync.Pool

func classOf(n int) int {
	if n <= 1<<minClassBits {
		return 0
	}
	return (bits.Len(uint(n-1)) - minClassBits + classStep - 1) / classStep
}

// newBuffer gives an empty buffer with room for at least n bytes.
func newBuffer(n int) *buffer {
	class := classOf(n)
	if class >= classes {
		return &buffer{b: make([]byte, 0, n), class: -1}
	}
	if got, ok := buffers[class].Get().(*buffer); ok {
		return got
	}
	return &buffer{b: make([]byte, 0, classSize(class)), class: class}
}

func classSize(class int) int { return 1 << (minClassBits + classStep*class) }

// reserveBuffer waits until the memory budget covers a buffer of n bytes and a decoder's state,
// and then returns the buffer. A large buffer counts twice, because compaction, views and
// compression.type copy the records that they read from it.
// The wait has no limit if request is nil.
func reserveBuffer(request context.Context, n, state int) (_ *buffer, err error) {
	share, size := memory.LargeBatches, 2*n+state
	if class := classOf(n); class < classes {
		share, size = memory.SmallBatches, classSize(class)+state
	}
	var reserved memory.Reservation
	if request == nil {
		reserved = share.Reserve(size)
	} else if reserved, err = share.ReserveFor(request, size); err != nil {
		return nil, err
	}
	f := newBuffer(n)
	f.reserved = reserved
	return f, nil
}

func (f *buffer) free() {
	if mangle {
		for i := range f.b {
			f.b[i] = 0xdb
		}
	}
	f.reserved.Release()
	if f.class < 0 {
		f.b = nil
		return
	}
	f.b = f.b[:0]
	buffers[f.class].Put(f)
}
