package volume

import "sync"

const deviceBlock = 4096

// sparseMemory holds the written blocks of a device, and reuses the memory of discarded ones.
type sparseMemory struct {
	mu    sync.Mutex
	pool  []byte   // slot 0 stays zero
	slots []uint32 // by block; 0 if it is not written
	free  []uint32
	used  uint32
}

// visit calls f for the part of each block that b covers at off. With allocate, f may write to stored.
func (m *sparseMemory) visit(b []byte, off int64, allocate bool, f func(part, stored []byte)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for len(b) > 0 {
		slot, within := &m.slots[off/deviceBlock], off%deviceBlock
		n := min(int64(len(b)), deviceBlock-within)
		if *slot == 0 && allocate {
			if last := len(m.free) - 1; last >= 0 {
				*slot, m.free = m.free[last], m.free[:last]
			} else {
				m.used++
				*slot = m.used
			}
			if n < deviceBlock {
				clear(m.pool[int64(*slot)*deviceBlock:][:deviceBlock])
			}
		}
		f(b[:n], m.pool[int64(*slot)*deviceBlock+within:][:n])
		b, off = b[n:], off+n
	}
}

func (m *sparseMemory) read(b []byte, off int64) {
	m.visit(b, off, false, func(part, stored []byte) { copy(part, stored) })
}

func (m *sparseMemory) write(b []byte, off int64) {
	m.visit(b, off, true, func(part, stored []byte) { copy(stored, part) })
}

// discard makes the range [from, to) read as zeros, and frees its whole blocks.
func (m *sparseMemory) discard(from, to int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for n := int64(0); from < to; from += n {
		slot, within := &m.slots[from/deviceBlock], from%deviceBlock
		switch n = min(to-from, deviceBlock-within); {
		case *slot == 0:
		case n < deviceBlock:
			clear(m.pool[int64(*slot)*deviceBlock+within:][:n])
		default:
			m.free, *slot = append(m.free, *slot), 0
		}
	}
}

// written reports whether a block takes memory.
func (m *sparseMemory) written(block int64) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.slots[block] != 0
}
