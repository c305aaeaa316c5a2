//go:build synctests

package iolock

import (
	"sync"
	"sync/atomic"
)

var durable atomic.Bool

// BlockDurably lets the bubble's clock advance while a goroutine waits for any Mutex, for the rest of the process.
func BlockDurably() { durable.Store(true) }

// Mutex is a lock that may be held during disk I/O. It acts as a sync.Mutex until BlockDurably.
type Mutex struct {
	mu sync.Mutex

	waiting  sync.Mutex // held from a failed attempt until the wait has begun
	released sync.Cond
}

// Lock takes the lock.
func (m *Mutex) Lock() {
	if !durable.Load() {
		m.mu.Lock()
		return
	}

	m.waiting.Lock()
	defer m.waiting.Unlock()

	if m.released.L == nil {
		m.released.L = &m.waiting
	}
	for !m.mu.TryLock() {
		m.released.Wait()
	}
}

// TryLock takes the lock if it is free.
func (m *Mutex) TryLock() bool { return m.mu.TryLock() }

// Unlock releases the lock.
func (m *Mutex) Unlock() {
	m.mu.Unlock()
	if !durable.Load() {
		return
	}

	m.waiting.Lock()
	defer m.waiting.Unlock()
	m.released.Signal()
}
