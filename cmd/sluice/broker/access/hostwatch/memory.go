package hostwatch

import (
	"maps"
	"sync"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/network"
)

// Memory knows which addresses have vanished lately. Of the clients that share one, only the first waits to find that out.
// The zero value is empty.
type Memory struct {
	mu       sync.Mutex
	vanished map[string]time.Time // by dialed address
}

// Watch returns a network for the clients of one cluster. Its connections fail when their broker's machine vanishes.
func (m *Memory) Watch(n network.Network) network.Network {
	return &watcher{under: n, memory: m, hosts: make(map[string]*host)}
}

func (m *Memory) add(address string) {
	m.mu.Lock()
	defer m.mu.Unlock()

	if m.vanished == nil {
		m.vanished = make(map[string]time.Time)
	}
	maps.DeleteFunc(m.vanished, func(_ string, at time.Time) bool { return time.Since(at) >= tolerateFor })
	m.vanished[address] = time.Now()
}

// vanishedAt returns the zero time for an address that is not known to have vanished.
func (m *Memory) vanishedAt(address string) time.Time {
	m.mu.Lock()
	defer m.mu.Unlock()

	return m.vanished[address]
}
