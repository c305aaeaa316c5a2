package api

import "sync"

// minPooled is the length from which a slice is worth a visit to a slicePool.
const minPooled = 64

// slicePool reuses the slices that have an element for each partition of a request. Allocating and collecting them
// would cost more than the request's own work.
type slicePool[T any] struct{ pool sync.Pool }

// get returns an empty slice of zero values, with a capacity from n to 2n. The memory budget allows for no more.
func (p *slicePool[T]) get(n int) []T {
	if n >= minPooled {
		if s, ok := p.pool.Get().(*[]T); ok && n <= cap(*s) && cap(*s) <= 2*n {
			return *s
		}
	}
	return make([]T, 0, n)
}

// put takes a slice whose elements nothing refers to any more.
func (p *slicePool[T]) put(s []T) {
	if cap(s) >= minPooled {
		clear(s[:cap(s)])
		p.pool.Put(new(s[:0]))
	}
}
