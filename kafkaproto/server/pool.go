package server

import (
	"math/bits"
	"slices"
	"sync"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/memory"
)

const (
	// classMin is the smallest frame buffer, classMax the largest that is pooled; what is larger
	// (a giant) goes to the collector.
	classMin = 256
	classMax = 64 << 20
	classes  = 4*18 + 1

	// keepFrom is the size from which buffers are kept through collections, and keepBytes how many
	// bytes of them while the load lasts. A broker
	// allocates little else, so collections are frequent, and each lets sync.Pool forget: large frames
	// would be allocated and cleared anew all the time.
	keepFrom  = 64 << 10
	keepBytes = 64 << 20
	// keepSlack is how many times larger than asked for a kept buffer may be. The one used last is
	// preferred to one that fits: its memory is still in the processor's caches.
	keepSlack = 4
)

// frameBuf is a buffer of a size class; class is -1 for a giant.
type frameBuf struct {
	b     []byte
	class int
}

// pool keeps frame buffers by size class, four classes per doubling, so that at most a fifth of a
// new buffer is slack. sync.Pool lets go of what two collections did not need; keepBytes of the
// large ones stay.
type pool struct {
	poison bool
	clock  clock.Clock
	free   [classes]sync.Pool
	idle   memory.Idle

	kept struct {
		sync.Mutex
		buffers []*frameBuf // the one used last is at the end
		bytes   int
	}
}

// classOf is the smallest class that holds n bytes, -1 when there is none.
//
//	class   0    1    2    3    4    5 ...
//	bytes 256  320  384  448  512  640 ...
func classOf(n int) int {
	if n <= classMin {
		return 0
	}
	if n > classMax {
		return -1
	}
	k := bits.Len(uint(n-1)) - bits.Len(uint(classMin))
	base := classMin << k
	step := base / 4
	return 4*k + (n-base+step-1)/step
}

// classSize is the number of bytes in a buffer of the class.
func classSize(class int) int {
	base := classMin << (class / 4)
	return base + (class%4)*base/4
}

// sizeFor is the number of bytes that get(n) takes from memory.
func sizeFor(n int) int {
	if class := classOf(n); class >= 0 {
		return classSize(class)
	}
	return n
}

// get gives a buffer whose b has at least n bytes, of unknown content.
func (p *pool) get(n int) *frameBuf {
	if f := p.take(n); f != nil {
		return f
	}
	class := classOf(n)
	if class < 0 {
		return &frameBuf{b: make([]byte, n), class: -1}
	}
	if v := p.free[class].Get(); v != nil {
		return v.(*frameBuf)
	}
	return &frameBuf{b: make([]byte, classSize(class)), class: class}
}

// put takes a buffer back.
func (p *pool) put(f *frameBuf) {
	if p.poison {
		for i := range f.b {
			f.b[i] = 0xDE
		}
	}
	if f.class >= 0 && !p.keep(f) {
		p.free[f.class].Put(f)
	}
}

// take gives a kept buffer, nil when there is none for n bytes.
func (p *pool) take(n int) *frameBuf {
	if n < keepFrom {
		return nil
	}
	k := &p.kept
	k.Lock()
	defer k.Unlock()
	for i, f := range slices.Backward(k.buffers) {
		if len(f.b) >= n && len(f.b) <= max(keepSlack*n, classSize(classOf(n))) {
			k.buffers = slices.Delete(k.buffers, i, i+1)
			k.bytes -= len(f.b)
			return f
		}
	}
	return nil
}

// keep keeps a large buffer; false when it is small or enough is kept.
func (p *pool) keep(f *frameBuf) bool {
	if len(f.b) < keepFrom {
		return false
	}
	k := &p.kept
	k.Lock()
	defer k.Unlock()
	if k.bytes+len(f.b) > min(keepBytes, memory.MaxDecoded()/2) || !p.idle.Keep(p.clock, p) {
		return false
	}
	k.bytes += len(f.b)
	k.buffers = append(k.buffers, f)
	return true
}

// Release lets go of what was kept for a load that has ended.
func (p *pool) Release() {
	p.kept.Lock()
	defer p.kept.Unlock()
	p.kept.buffers, p.kept.bytes = nil, 0
}

// close ends the timer; what is put back from now on goes to the collector.
func (p *pool) close() { p.idle.Close(p) }
